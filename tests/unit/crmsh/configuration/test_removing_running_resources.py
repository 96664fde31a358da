"""Every command that removes running resources from the configuration requires confirmation."""

from __future__ import annotations

import io
import re
from pathlib import Path
from typing import cast

import pytest

from cib.tree.xml import serialise
from crmd.client import Client
from crmsh.levels.configuration import cib as cib_level
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL
from manage.cib_backend import FileBackend
from manage.state.simulation.cluster_plan import ClusterPlan
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import Ran, run

NO_FENCING = "property stonith-enabled=false"


class Cluster(FileBackend):
    """A file that counts as the cluster's own. Its resources start and stop when a command waits for them."""

    live = True

    def client(self) -> Client:
        return cast(Client, self)

    def wait_idle(self, timeout_ms: int) -> None:
        self.write(serialise(ClusterPlan(self.parsed().root).final_cib))


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def on_cluster(cib: Path, *lines: str, force: bool = False) -> Ran:
    return run(cib, *lines, force=force, backend=Cluster(str(cib)))


def without_vip(cib: Path) -> Path:
    text = run(cib, "configure show").out
    file = cib.with_name("new.crm")
    kept = run(cib, "configure delete --force vip", "configure show").out
    assert kept != text
    cib.write_text(TWO_NODES)
    file.write_text(kept)
    return file


@pytest.mark.parametrize("method", ["replace", "push"])
def test_load_that_omits_running_resources_requires_force(cib: Path, method: str) -> None:
    file = without_vip(cib)
    refused = on_cluster(cib, f"configure load {method} {file}")
    assert refused.failed
    assert refused.cib == TWO_NODES
    assert "not committed: vip is running but not in the new configuration: the cluster will stop it" in refused.err
    assert "'crm -F'" in refused.err
    forced = on_cluster(cib, f"configure load {method} {file}", force=True)
    assert not forced.failed
    assert 'primitive id="vip"' not in forced.cib


def test_erase_and_xml_load_require_force(cib: Path) -> None:
    erased = on_cluster(cib, "configure", "erase", NO_FENCING, "commit")
    assert "vip, web are running but not in the new configuration" in erased.err
    assert cib.read_text() == TWO_NODES
    document = cib.with_name("empty.xml")
    document.write_text(TWO_NODES.replace("primitive", "template"))
    assert on_cluster(cib, f"configure load xml replace {document}").failed
    assert cib.read_text() == TWO_NODES


def test_resource_restored_before_the_commit_needs_no_confirmation(cib: Path) -> None:
    file = cib.with_name("same.crm")
    file.write_text(run(cib, "configure show").out)
    assert not on_cluster(cib, "configure", "erase", f"load update {file}", "commit").failed


def test_forced_delete_needs_no_second_confirmation(cib: Path) -> None:
    ran = on_cluster(cib, "configure", "delete --force vip", "commit")
    assert not ran.failed
    assert 'primitive id="vip"' not in ran.cib


def test_cib_file_needs_no_confirmation(cib: Path) -> None:
    assert not run(cib, "configure", "erase", NO_FENCING, "commit").failed


@pytest.mark.parametrize(("answer", "committed"), [("n", False), ("y", True)])
def test_confirmation_is_requested_once(cib: Path, answer: str, committed: bool) -> None:
    questions: list[str] = []

    def ask(question: str) -> str:
        questions.append(question)
        return answer

    session = ShellSession(Cluster(str(cib)), display="plain", out_stream=io.StringIO(), err_stream=io.StringIO())
    session.path, session.interactive, session.ask = [LEVEL], True, ask
    for line in ("configure", "erase", NO_FENCING, "commit"):
        run_line(session, line)
    assert len(questions) == 1
    assert "the cluster will stop" in questions[0]
    assert (cib.read_text() != TWO_NODES) is committed
    session.drop_copy()
    leave_all(session)


def test_stopped_and_retained_resources_are_not_listed(cib: Path) -> None:
    assert not on_cluster(cib, "configure", "delete db", "commit").failed


@pytest.mark.parametrize(
    ("lines", "cause"),
    [
        ((NO_FENCING, "property maintenance-mode=true"), "until maintenance-mode ends"),
        ((NO_FENCING, "property stop-orphan-resources=false"), "because of stop-removed-resources=false"),
    ],
)
def test_resources_left_running_are_reported_even_with_force(cib: Path, lines, cause: str) -> None:
    told = f"vip, web are not in the new configuration but will keep running {cause}"
    refused = on_cluster(cib, "configure", "erase", *lines, "commit")
    assert (refused.cib, told in refused.err, "will stop" in refused.err) == (TWO_NODES, True, False)
    assert told in on_cluster(cib, "configure", "erase", *lines, "commit", force=True).err


DB_ON_BETA = """\
<node_state id="beta" uname="beta" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="beta">
<lrm_resources><lrm_resource id="db" class="ocf" provider="heartbeat" type="Dummy">
<lrm_rsc_op id="db_last_0" operation_key="db_start_0" operation="start" call-id="7" rc-code="0" op-status="0"
 interval="0" transition-key="4:1:0:x" transition-magic="0:0;4:1:0:x"/>
</lrm_resource></lrm_resources></lrm></node_state>
"""
ALL = "vip, web, db"
LEFT = f"{ALL} are not in the new configuration but will keep running"


@pytest.mark.parametrize(
    ("line", "told"),
    [
        (NO_FENCING, f"{ALL} are running but not in the new configuration: the cluster will stop them"),
        ("property stop-orphan-resources=false", f"{LEFT} because of stop-removed-resources=false"),
        ("property maintenance-mode=true", f"{LEFT} until maintenance-mode ends"),
        ("rsc_defaults is-managed=false", f"{LEFT} because rsc_defaults leave them unmanaged"),
        ("rsc_defaults maintenance=true", f"{LEFT} because rsc_defaults leave them unmanaged"),
        (
            "node beta: beta attributes maintenance=on",
            "vip, web are running but not in the new configuration: the cluster will stop them; "
            "db is not in the new configuration but will keep running until the maintenance of beta ends",
        ),
    ],
)
@pytest.mark.parametrize("way", ["configure", "shadow"])
def test_prompt_matches_the_schedulers_decision(
    cib: Path, monkeypatch: pytest.MonkeyPatch, way: str, line: str, told: str
) -> None:
    cib.write_text(re.sub(r'<node_state id="beta".*', DB_ON_BETA, TWO_NODES))
    monkeypatch.setattr(cib_level, "_active", lambda: Cluster(str(cib)))
    monkeypatch.setenv("CIB_shadow_dir", str(cib.parent))
    questions: list[str] = []
    session = ShellSession(Cluster(str(cib)), display="plain", out_stream=io.StringIO(), err_stream=io.StringIO())
    session.path, session.interactive = [LEVEL], True
    session.ask = lambda question: questions.append(question) or ("n" if "new configuration" in question else "y")
    lines = ["configure", "erase", NO_FENCING, line, "commit"]
    for each in lines if way == "configure" else ["cib new trial", *lines, "up", "cib commit trial"]:
        run_line(session, each)
    assert questions[-1] == f"{told}. Commit? (y/n) "
    assert 'primitive id="db"' in cib.read_text()
