"""Tests `crm ra test`, which runs an agent's actions and checks their exit codes."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from manage.resources.agents import agent_process
from tests.manual import block
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

METADATA = """<resource-agent name="File" version="1"><longdesc>A file.</longdesc><shortdesc>a file</shortdesc>
<parameters><parameter name="state" required="1"><longdesc>Where.</longdesc><shortdesc>where</shortdesc>
<content type="string"/></parameter></parameters><actions><action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/><action name="meta-data" timeout="5s"/>
<action name="validate-all" timeout="5s"/></actions></resource-agent>"""
AGENT = f"""#!/bin/sh
state=$OCF_RESKEY_state
[ "$1" = meta-data ] && {{ cat <<'END'
{METADATA}
END
exit 0; }}
[ "$1" = stop ] && {{ [ -z "$state" ] || rm -f "$state"; exit 0; }}
[ -n "$state" ] || {{ echo 'ocf-exit-reason:no state' >&2; exit 6; }}
case $1 in
start) touch "$state";;
monitor) [ -e "$state" ] || exit 7;;
validate-all) ;;
*) exit 3;;
esac
"""


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_RSCTMP", str(tmp_path / "tmp"))
    agent_process.finder.cache_clear()
    yield path
    agent_process.finder.cache_clear()


def trial(cib: Path, *changes: tuple[str, str]):
    """Try the agent after some changes to its text."""
    text = AGENT
    for old, new in changes:
        assert old in text
        text = text.replace(old, new)
    file = cib.parent / "File"
    file.write_text(text)
    file.chmod(0o755)
    return run(cib, f"ra test {file} state={cib.parent}/state")


def test_a_good_agent_passes(cib: Path) -> None:
    said = trial(cib)
    assert said.err == ""
    lines = said.out.splitlines()
    assert lines[-1] == f"File passed all {len(lines) - 1} checks"
    assert [line for line in lines[:-1] if not line.endswith(": right")] == []
    assert not (cib.parent / "state").exists()


@pytest.mark.parametrize(
    ("change", "found"),
    [
        (
            ('|| rm -f "$state"; exit 0', '|| rm "$state"; exit $?'),
            "stop before the first start: wrong: exit code 1",
        ),
        (("|| exit 7", "|| exit 1"), "monitor before the first start: wrong: exit code 1 (error), expected 7"),
        (('touch "$state"', 'set -C; : >"$state"'), "start while already running: wrong: exit code"),
        (
            ("start) touch", "start) : touch"),
            "monitor while running: wrong: exit code 7 (not running), expected 0 (ok)",
        ),
        (('name="File"', 'name="Fail"'), "name in the meta-data: wrong: 'Fail' does not match the file name 'File'"),
        (('<action name="stop" timeout="20s"/>', ""), "actions in the meta-data: wrong: stop missing"),
        (
            ("validate-all) ;;", "validate-all) exit 5;;"),
            "validate-all: wrong: exit code 5 (not installed), expected 0",
        ),
        (("</resource-agent>", ""), "meta-data: wrong: the output is not well-formed XML"),
        (('[ -z "$state" ] || rm', '[ -z "$state" ] && exit 6; rm'), "stop without parameters: advice: exit code 6"),
        (("*) exit 3", "*) exit 0"), "no-such-action: advice: exit code 0 (ok), expected 3 (unimplemented feature)"),
    ],
)
def test_agent_defects_are_reported(cib: Path, change: tuple[str, str], found: str) -> None:
    said = trial(cib, change)
    assert found in said.out
    assert ("File is not ready for a cluster" in said.err) == (": wrong: " in found)


def test_a_running_service_is_not_stopped(cib: Path) -> None:
    (cib.parent / "state").touch()
    assert "monitor before the first start: wrong: exit code 0 (ok), expected 7 (not running)" in trial(cib).out
    assert (cib.parent / "state").exists()


def test_a_built_in_agent_can_be_tested_by_name(cib: Path) -> None:
    said = run(cib, "ra test ocf:pacekeeper:Dummy")
    assert said.out.splitlines()[-1].startswith("Dummy passed all ")
    assert "'lsb:x' is not an OCF agent" in run(cib, "ra test lsb:x").err
    assert "there is no file ./Nobody" in run(cib, "ra test ./Nobody").err


def test_the_example_of_the_manual_passes(cib: Path) -> None:
    first, *lines = block("writing-agents.md", "This complete agent").text.splitlines()
    assert first.endswith("/python3 -I")
    code = "\n".join([f"#!{sys.executable} -I", *lines])
    assert "/etc/cron.d" in code
    code = code.replace("/etc/cron.d", str(cib.parent / "cron.d"))
    (cib.parent / "cron.d").mkdir()
    file = cib.parent / "CronJobs"
    file.write_text(f"{code}\n", encoding="utf-8")
    file.chmod(0o755)
    said = run(cib, f"ra test {file} file=/srv/db/jobs")
    assert said.err == ""
    assert "advice" not in said.out
