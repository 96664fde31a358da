"""Each real tool gives the same results in the tool server as in a standalone process.

Each tool is called twice, with different input, environment, user and working directory.
"""

from __future__ import annotations

import io
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from crmsh import warm
from crmsh.tools import cibadmin
from lab.namespaces.waiting import wait_for
from manage.installation.commands import DAEMONS, WARM_TOOLS
from tests.unit.crmsh.samples import TWO_NODES

ROOT = Path(warm.__file__).parent.parent.parent
WAIT_S = 120.0
TIME = re.compile(r"[A-Z][a-z]{2} [A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d \d{4}")
ALONE = f"""#!{sys.executable}
import os, sys
open(os.environ["BY_ITSELF"], "a").close()
assert sys.flags.isolated
sys.path.insert(0, {str(ROOT)!r})
from crmsh.warm.alone import main
main()
"""
PRIMITIVE = '<primitive id="{}" class="ocf" provider="pacemaker" type="Dummy"/>'

pytestmark = pytest.mark.skipif(shutil.which("cc") is None, reason="there is no C compiler (Debian: gcc, libc6-dev)")


@dataclass(frozen=True)
class Call:
    """One call, in a directory of its own with a cib.xml."""

    words: str
    stdin: str = ""
    environment: dict[str, str] = field(default_factory=dict)


CREATE = "-C -o resources -p"
CALLS: dict[str, tuple[Call, Call]] = {
    "attrd_updater": (Call("-n a -U 1"), Call("-Q -n b", environment={"PACEKEEPER_RUN_DIR": "/nowhere"})),
    "cibadmin": (Call(CREATE, PRIMITIVE.format("one")), Call(CREATE, PRIMITIVE.format("two"))),
    "cl_status": (Call("hbstatus"), Call("listnodes", environment={"PACEKEEPER_RUN_DIR": "/nowhere"})),
    "corosync-cfgtool": (Call("-s"), Call("")),
    "corosync-cmapctl": (Call(""), Call("-g none")),
    "corosync-cpgtool": (Call(""), Call("-n")),
    "corosync-quorumtool": (Call("-s"), Call("-l")),
    "crm_attribute": (Call("-t crm_config -n one -v 1"), Call("-t crm_config -n stonith-enabled -G -q")),
    "crm_diff": (Call("-o cib.xml -n -", "<cib/>"), Call("-o cib.xml -n cib.xml")),
    "crm_error": (Call("-X 5"), Call("-n 102")),
    "crm_failcount": (Call("-r db -N alpha -G"), Call("-r vip -N beta -G -q")),
    "crm_master": (
        Call("-N alpha -v 5", environment={"OCF_RESOURCE_INSTANCE": "db"}),
        Call("-N alpha -v 7 -l forever", environment={"OCF_RESOURCE_INSTANCE": "vip"}),
    ),
    "crm_mon": (Call("-1", environment={"TZ": "Asia/Tokyo"}), Call("-1 --output-as=xml")),
    "crm_node": (Call("-l"), Call("-n", environment={"OCF_RESKEY_CRM_meta_on_node": "gamma"})),
    "crm_resource": (Call("-r db --set-parameter a -v 1"), Call("-l")),
    "crm_rule": (Call("-c -r none"), Call("-c -r one -d 2026-01-01")),
    "crm_standby": (Call("-N alpha -v on"), Call("-N beta -G")),
    "crm_ticket": (Call("-t one -g --force"), Call("-L")),
    "crm_verify": (Call("-VV -p", TWO_NODES), Call("-x cib.xml --output-as=xml")),
    "crmadmin": (Call("-N"), Call("-D", environment={"PACEKEEPER_RUN_DIR": "/nowhere"})),
    "iso8601": (Call("-d 2026-01-01 -O", environment={"TZ": "Asia/Tokyo"}), Call("-D PT5M")),
    **dict.fromkeys(DAEMONS, (Call("metadata"), Call("version"))),
    "pacemakerd": (Call("--features"), Call("-$")),
    "stonith_admin": (Call("-l alpha"), Call("-L")),
}


@pytest.fixture(scope="module")
def place(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The tools with their launchers, and the process that a node has for them."""
    place = tmp_path_factory.mktemp("place")
    for part in ("bin", "run"):
        (place / part).mkdir()
    subprocess.run(["cc", "-DPATIENCE_S=60", "-o", place / "launcher", ROOT / "crmsh/warm/launcher.c"], check=True)
    for name in WARM_TOOLS:
        shutil.copy(place / "launcher", place / "bin" / name)
    (place / "bin/pacekeeper").write_text(ALONE)
    command = [sys.executable, "-P", "-s", "-m", "crmsh.warm"]
    environment = {"PACEKEEPER_RUN_DIR": str(place / "run"), "PYTHONPATH": str(ROOT)}
    with subprocess.Popen(command, stdin=subprocess.PIPE, env=environment) as server:
        wait_for("the server listens", (place / "run/tools.socket").exists, WAIT_S)
        yield place
        server.communicate(timeout=WAIT_S)


def carried_out(place: Path, program: list[str], call: Call, directory: Path) -> tuple[int, str, str, str]:
    """Exit code, output, errors, and the CIB afterwards."""
    directory.mkdir()
    (directory / "cib.xml").write_text(TWO_NODES)
    environment = {
        "PACEKEEPER_RUN_DIR": str(place / "run"), "BY_ITSELF": str(directory / "by-itself"), "CIB_file": "cib.xml",
        "LANG": "C.UTF-8", "PATH": "/usr/bin:/bin", **call.environment,
    }  # fmt: skip
    done = subprocess.run(
        [*program, *call.words.split()], input=call.stdin, env=environment, cwd=directory, capture_output=True,
        text=True, timeout=WAIT_S, check=False,
    )  # fmt: skip
    document = re.sub(r' (cib-last-written|last-granted)="[^"]*"', "", (directory / "cib.xml").read_text())
    return done.returncode, TIME.sub("now", done.stdout), done.stderr, document


@pytest.mark.parametrize("name", WARM_TOOLS)
def test_consecutive_calls_match_standalone_runs(place: Path, tmp_path: Path, name: str) -> None:
    for number, call in enumerate(CALLS[name]):
        by_itself = [sys.executable, "-I", f"{place}/bin/pacekeeper", name]
        alone = carried_out(place, by_itself, call, tmp_path / f"alone-{number}")
        warm = carried_out(place, [f"{place}/bin/{name}"], call, tmp_path / f"warm-{number}")
        assert warm == alone
        assert (tmp_path / f"alone-{number}" / "by-itself").exists()
        away = "PACEKEEPER_RUN_DIR" in call.environment
        assert (tmp_path / f"warm-{number}" / "by-itself").exists() == away, "it was carried out elsewhere"


def test_each_call_reads_its_own_standard_input(place: Path, tmp_path: Path) -> None:
    for name in ("one", "two", "three"):
        call = Call(CREATE, PRIMITIVE.format(name))
        code, _, _, document = carried_out(place, [f"{place}/bin/cibadmin"], call, tmp_path / name)
        assert code == 0
        assert re.findall(r'<primitive id="(one|two|three)"', document) == [name]


def test_calls_within_one_process_are_isolated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    for name in ("one", "two"):
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(PRIMITIVE.format(name).encode())))
        assert cibadmin.main(CREATE.split()) == 0
        assert f'<primitive id="{name}"' in (tmp_path / "cib.xml").read_text()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can be another user")
def test_another_user_runs_the_tool_standalone(place: Path) -> None:
    with tempfile.TemporaryDirectory() as everybodys:
        shutil.copy(place / "launcher", f"{everybodys}/crm_node")
        Path(everybodys, "pacekeeper").write_text("#!/bin/sh\nid -u\n")
        subprocess.run(["chmod", "-R", "a+rx", everybodys], check=True)
        done = subprocess.run(
            ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", f"{everybodys}/crm_node", "-n"],
            env={"PACEKEEPER_RUN_DIR": str(place / "run"), "PATH": "/usr/bin:/bin"}, capture_output=True, text=True,
            check=False,
        )  # fmt: skip
        assert done.stdout == "65534\n"
