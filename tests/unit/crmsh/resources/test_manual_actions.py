"""Tests for running agents outside cluster control with `crm_resource --validate`, `--force-*` and the shell."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from crmsh.tools.crm_resource import main
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

AGENT = """\
#!/bin/sh
[ "$1" = meta-data ] && exit 0
if [ "$1" = monitor ]; then
    [ -f "$OCF_RESKEY_state" ] && exit 0
    exit 7
fi
[ "$1" = start ] && touch "$OCF_RESKEY_state" && exit 0
[ "$1" = stop ] && rm -f "$OCF_RESKEY_state" && exit 0
if [ "$1" = validate-all ] && [ -z "$OCF_RESKEY_state" ]; then
    echo "ocf-exit-reason:$OCF_RESOURCE_INSTANCE has no state" >&2
    exit 6
fi
[ "$1" = promote ] && sleep 30
exit 0
"""


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The usual cluster, whose database has an agent of the test."""
    agent = tmp_path / "ocf/resource.d/test/File"
    agent.parent.mkdir(parents=True)
    agent.write_text(AGENT)
    agent.chmod(0o755)
    path = tmp_path / "cib.xml"
    pair = f'<nvpair id="db-s" name="state" value="{tmp_path}/state"/>'
    text = TWO_NODES.replace(
        '<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/>',
        f'<primitive id="db" class="ocf" provider="test" type="File"><instance_attributes id="db-i">{pair}'
        "</instance_attributes></primitive>",
    )
    assert text != TWO_NODES
    path.write_text(text)
    monkeypatch.setenv("OCF_ROOT", str(tmp_path / "ocf"))
    monkeypatch.setenv("HA_RSCTMP", str(tmp_path / "tmp"))
    monkeypatch.setenv("CIB_file", str(path))
    from manage.resources.agents.agent_process import finder

    finder.cache_clear()
    return path


def test_resource_is_started_monitored_and_stopped_outside_the_cluster(
    cib: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    codes = [main([f"--force-{step}", "-r", "db"]) for step in ("check", "start", "check", "stop", "check")]
    assert codes == [7, 0, 0, 0, 7]
    said = capsys.readouterr()
    assert said.out.splitlines()[:2] == [
        "Operation force-check for db (ocf:test:File) returned 7 (not running)",
        "Operation force-start for db (ocf:test:File) returned 0 (ok)",
    ]
    assert "crm_resource: Error performing operation: Not running" in said.err


def test_starting_a_resource_that_is_active_elsewhere_requires_force(
    cib: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--force-start", "-r", "web"]) == 107
    assert "It is not safe to start web here: the cluster has it running on alpha" in capsys.readouterr().err


def test_parameters_are_checked_by_the_agent(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    agent = ["--class", "ocf", "--provider", "test", "--agent", "File"]
    assert main(["--validate", *agent, "--option", "state=/x"]) == 0
    assert main(["--validate", *agent]) == 6
    assert "returned 6 (not configured: test has no state)" in capsys.readouterr().out
    assert main(["--validate", *agent, "--output-as=xml"]) == 6
    assert '<agent-status code="6" message="not configured" execution_code="0"' in capsys.readouterr().out
    assert run(cib, "ra validate ocf:test:File").err == "ERROR: 1: validate failed: test has no state\n"
    assert "returned 0 (ok)" in run(cib, "configure validate-all db").out


@pytest.mark.parametrize(
    ("arguments", "code", "said"),
    [
        (["--force-start", "-r", "site"], 3, "'site' is a group and has no agent: specify one of its primitives"),
        (["--force-start", "-r", "dbb"], 105, "there is no resource 'dbb'; did you mean 'db'?"),
        (["--validate"], 64, "--validate needs a resource (-r), or --class and --agent"),
        (["--force-check", "-r", "db", "state"], 64, "'state' is not in the form NAME=VALUE"),
        (["--force-promote", "-r", "db", "-T", "200ms"], 1, "Error occurred"),
    ],
)
def test_invalid_manual_action_is_rejected_with_a_reason(
    cib: Path, capsys: pytest.CaptureFixture[str], arguments: list[str], code: int, said: str
) -> None:
    assert main(arguments) == code
    assert said in capsys.readouterr().err


def test_agent_parameters_cannot_be_evaluated_without_a_node(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    cib.write_text(re.sub("<nodes>.*</nodes>", "<nodes/>", re.sub("(?s)<status>.*</status>", "", cib.read_text())))
    assert main(["--validate", "-r", "db"]) == 105
    assert "the configuration has no node" in capsys.readouterr().err


def test_manual_action_requires_maintenance_mode(cib: Path) -> None:
    assert "'db' is not in maintenance" in run(cib, "maintenance action db start").err
    ran = run(cib, "maintenance on db", "maintenance action db start", "maintenance action db monitor")
    assert ran.out.count("returned 0 (ok)") == 2


def test_manual_start_in_maintenance_is_refused_while_the_resource_runs_elsewhere(cib: Path) -> None:
    ran = run(cib, "maintenance on web", "maintenance action web start")
    assert "It is not safe to start web here: the cluster has it running on alpha" in ran.err
    assert "returned" not in ran.out


def test_effective_timeouts_are_shown_with_their_source(cib: Path) -> None:
    ran = run(cib, "configure", "op_defaults timeout=45s", "operations vip")
    assert ran.out.splitlines()[:3] == [
        "vip:",
        "  monitor every 10s: timeout 20s (configured)",
        "  start: timeout 45s (op_defaults)",
    ]
