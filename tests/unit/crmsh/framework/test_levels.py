"""Tests for the `resource`, `node`, `maintenance` and `cib` levels on a CIB file."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from cib.replication.events import Persist
from cib.replication.version_history import extend
from cib.store import Store
from crmd.client import Client
from crmd.messages import Divergence
from crmsh.levels.framework.command_framework import level_below
from crmsh.levels.root import LEVEL
from ipc.files.node_directories import STATE_VARIABLE
from manage.cib_backend import FileBackend, LiveBackend
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def test_stopping_a_group_clears_conflicting_target_roles_of_members(cib: Path) -> None:
    run(cib, "resource meta vip set target-role Started")
    ran = run(cib, "resource stop site", "configure show site vip")
    assert "target-role=Started of 'vip' was removed because it conflicts with the value for 'site'" in ran.err
    assert "group site vip web \\\n\tmeta target-role=Stopped" in ran.out
    assert "Started" not in ran.out


def test_move_creates_a_constraint_and_explains_how_to_remove_it(cib: Path) -> None:
    ran = run(cib, "resource move db beta", "configure show cli-prefer-db")
    assert ran.out == "location cli-prefer-db db role=Started inf: beta\n"
    assert "To remove the constraint, run 'crm resource clear db'" in ran.err
    assert "cli-prefer-db was removed" in run(cib, "resource clear db").err


def test_status_shows_leftover_move_constraints(cib: Path) -> None:
    run(cib, "resource move site beta --keep")
    for line in ("status", "resource status"):
        assert "which may move the resource: run 'crm resource clear site'" in run(cib, line).err
    assert not run(cib, "status xml").err
    run(cib, "resource clear site")
    assert not run(cib, "status").err


def test_move_without_a_target_bans_the_current_node(cib: Path) -> None:
    assert "cli-ban-site-on-alpha" in run(cib, "resource move site").cib
    assert "is running on no node: specify the node" in run(cib, "resource move db").err


def test_a_ban_can_have_a_lifetime(cib: Path) -> None:
    text = run(cib, "resource ban db alpha PT1H", "configure show cli-ban-db-on-alpha").out
    assert text.startswith("location cli-ban-db-on-alpha db role=Started \\\n\trule -inf: #uname eq alpha and date lt ")


def test_move_to_the_current_node_is_rejected(cib: Path) -> None:
    assert "'site' is already running on alpha" in run(cib, "resource move site alpha").err


@pytest.mark.parametrize("line", ["resource meta dbb show x", "resource param dbb set a b", "resource promote dbb"])
def test_every_command_reports_an_unknown_resource(cib: Path, line: str) -> None:
    assert "resource 'dbb' does not exist; did you mean 'db'?" in run(cib, line).err


def test_a_meta_value_that_the_cluster_would_ignore_is_refused_unless_forced(cib: Path) -> None:
    ran = run(cib, "resource meta db set target-role Stoped")
    assert "'db': meta attribute target-role has the value 'Stoped', expected Started" in ran.err
    assert "Stoped" not in ran.cib
    assert "Stoped" in run(cib, "resource meta db set target-role Stoped", force=True).cib


def test_locate_separates_results_from_diagnostics(cib: Path) -> None:
    ran = run(cib, "resource locate vip", "resource locate db")
    assert ran.out == "resource vip is running on: alpha \n"
    assert "resource db is NOT running" in ran.err


def test_unknown_resource_or_node_gets_a_suggestion(cib: Path) -> None:
    assert "resource 'viq' does not exist; did you mean 'vip'?" in run(cib, "resource stop viq").err
    assert "node 'alpa' is not known; did you mean 'alpha'?" in run(cib, "node standby alpa").err
    assert "node 'gamma' is not known" in run(cib, "resource move db gamma").err


@pytest.mark.parametrize(("name", "end"), [("standby", "online"), ("maintenance", "ready")])
def test_ending_a_node_mode_deletes_its_attribute_from_every_set(cib: Path, name: str, end: str) -> None:
    pair = f'name="{name}" value="on"'
    before = run(cib, f"node {name} alpha").cib
    second = f'<instance_attributes id="other"><nvpair id="other-1" {pair}/></instance_attributes>'
    cib.write_text(before.replace("</instance_attributes>", f"</instance_attributes>{second}", 1))
    assert run(cib, "configure show alpha").out.count(f"{name}=on") == 2
    assert f'name="{name}"' not in run(cib, f"node {end} alpha").cib


def test_a_node_is_added_with_its_name_as_id_and_removed_with_its_status(cib: Path) -> None:
    assert '<node id="gamma" uname="gamma"/>' in run(cib, "node add gamma").cib
    assert "online: stop the cluster there first" in run(cib, "node delete alpha").err
    text = run(cib, "node delete beta").cib
    assert 'uname="beta"' not in text


def test_node_attributes_are_set_shown_and_deleted(cib: Path) -> None:
    ran = run(cib, "node attribute alpha set rack r1", "node attribute alpha show rack", "node show alpha")
    assert ran.out == "scope=nodes  name=rack value=r1\nalpha(alpha): member\n\track=r1\n"
    assert (
        "has no attribute 'rack'" in run(cib, "node attribute alpha delete rack", "node attribute alpha show rack").err
    )


def test_maintenance_of_the_cluster_is_a_property(cib: Path) -> None:
    assert 'name="maintenance-mode" value="true"' in run(cib, "maintenance on").cib


def test_fail_counts_are_shown_and_deleted(cib: Path) -> None:
    assert "name=fail-count-vip#monitor_10000 value=1" in run(cib, "resource failcount vip show").out
    assert run(cib, "resource failcount db show alpha").out == "scope=status name=fail-count-db value=0\n"
    assert "resource 'bd' does not exist" in run(cib, "resource failcount bd show").err
    assert "fail-count" not in run(cib, "resource failcount vip delete alpha").cib


@pytest.mark.parametrize("forgetting", ["delete alpha", "set alpha 0"])
def test_fail_counts_of_a_cloned_group_are_those_of_its_members(cib: Path, forgetting: str) -> None:
    made = ("configure primitive m ocf:pacekeeper:Dummy", "configure group inner m", "configure clone outer inner")
    for line in (*made, "resource failcount m set alpha 3"):
        run(cib, line)
    assert run(cib, "resource failcount outer show alpha").out == "scope=status name=fail-count-outer value=3\n"
    assert (
        "'outer' has no fail count of its own: specify one of its primitives (m"
        in run(cib, "resource failcount outer set alpha 1").err
    )
    assert "fail-count-m" not in run(cib, f"resource failcount outer {forgetting}").cib


def test_set_fail_count_becomes_the_effective_value(cib: Path) -> None:
    def shown(words: str) -> str:
        assert run(cib, f"resource failcount vip set alpha {words}").err == ""
        return run(cib, "resource failcount vip show").out.replace(" node=alpha", "")

    assert shown("5") == "scope=status name=fail-count-vip#monitor_10000 value=5\n"
    assert shown("7 monitor 10s") == "scope=status name=fail-count-vip#monitor_10000 value=7\n"
    assert shown("2 start") == (
        "scope=status name=fail-count-vip#monitor_10000 value=7\nscope=status name=fail-count-vip#start_0 value=2\n"
    )
    assert shown("0 monitor") == "scope=status name=fail-count-vip#start_0 value=2\n"
    assert shown("0") == "scope=status name=fail-count-vip value=0\n"


@pytest.mark.parametrize(("count", "total"), [("100", "101"), ("INFINITY", "INFINITY")])
def test_fail_count_of_a_node_is_the_sum_of_its_operations(cib: Path, count: str, total: str) -> None:
    ran = run(cib, f"resource failcount vip set alpha {count} stop", "resource failcount vip show alpha")
    assert ran.out == f"scope=status name=fail-count-vip value={total}\n"


@pytest.mark.parametrize("operation", ["start", "monitor 5"])
def test_clearing_the_count_of_the_wrong_operation_fails(cib: Path, operation: str) -> None:
    ran = run(cib, f"resource failcount vip set alpha 0 {operation}")
    assert ran.failed
    assert "its counts are fail-count-vip#monitor_10000" in ran.err


def test_live_only_commands_reject_a_cib_file(cib: Path) -> None:
    assert "this command needs the running cluster" in run(cib, "resource cleanup vip").err
    assert "this command needs the running cluster" in run(cib, "node fence beta", force=True).err


def test_dangerous_commands_do_nothing_without_confirmation(cib: Path) -> None:
    assert "was not fenced: confirm at the prompt, or use -F" in run(cib, "node fence beta").err


def test_help_covers_every_level_command_and_object_type(cib: Path) -> None:
    for name in LEVEL.below:
        level = level_below(LEVEL, name)
        assert level is not None
        assert level.summary
        for command in level.commands.values():
            ran = run(cib, f"help {name} {command.name}")
            assert command.summary in ran.out
            assert "Usage: " in ran.out
    assert "Example: crm configure location" in run(cib, "configure help location").out


class Running(FileBackend):
    """A live cluster with these members, whose CIB is a file."""

    live = True

    def __init__(self, path: Path, *members: str) -> None:
        super().__init__(str(path))
        self._members = members

    def client(self) -> Client:
        state = SimpleNamespace(node="alpha", members=self._members, node_ids=())
        return cast(Client, SimpleNamespace(state=lambda: state))


def test_adding_an_absent_voter_is_refused_with_advice(cib: Path) -> None:
    away, here = Running(cib, "alpha", "beta"), Running(cib, "alpha", "beta", "gamma")
    ran = run(cib, "node add gamma", backend=away)
    assert "gamma is not in the cluster yet: start heartbeat there first" in ran.err
    assert "gamma" not in ran.cib
    forced = run(cib, "node add gamma", backend=away, force=True)
    assert "it is fenced if fencing is enabled" in forced.err
    assert 'uname="gamma"' in forced.cib
    run(cib, "node delete gamma")
    ran = run(cib, "node add gamma", backend=here)
    assert ran.err.strip() == "INFO: gamma: added to the node list, with a vote"


def test_script_cannot_revert_later_changes_with_a_shadow_cib(
    cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CIB_shadow_dir", str(tmp_path / "shadows"))
    monkeypatch.setenv("CIB_file", str(cib))
    # The shadow CIB's own commit is no later change.
    for opening, value in (("cib new trial", "5min"), ("cib use trial", "6min")):
        run(cib, opening, f"configure property cluster-recheck-interval={value}")
        assert value in run(cib, "cib commit trial").cib
    run(cib, "configure primitive payroll ocf:pacekeeper:Dummy")
    ran = run(cib, "cib commit trial")
    assert "it would revert later changes to payroll" in ran.err
    assert "payroll" in ran.cib
    assert "payroll" not in run(cib, "cib commit trial", force=True).cib
    run(cib, "cib delete trial")
    assert list((tmp_path / "shadows").iterdir()) == []


def test_diverged_cib_is_listed_with_its_file_and_restore_command(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lost = Divergence("/cib/kept-1.xml", (0, 4, 0), "d", "the cluster continues from version 0.5.0", 0)
    kept = [lost]
    client = cast(Client, SimpleNamespace(divergences=lambda: tuple(kept)))
    monkeypatch.setattr(LiveBackend, "client", lambda _self: client)
    ran = run(cib, "cib divergences")
    assert ran.out.startswith("/cib/kept-1.xml: version 0.4.0, saved 19")
    assert "the cluster continues from version 0.5.0" in ran.out
    assert "restore it, run 'cib commit NAME'" in ran.err
    kept.clear()
    assert "this node has no conflicting copies" in run(cib, "cib divergences").err


def test_earlier_versions_are_listed_newest_first_and_can_be_compared_and_restored(
    cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(STATE_VARIABLE, str(tmp_path))
    monkeypatch.setenv("CIB_shadow_dir", str(tmp_path / "shadows"))
    assert f"cannot read the earlier versions in {tmp_path}/cib: No such file" in run(cib, "cib archives").err
    store = Store.open(tmp_path / "cib", lambda _: ())
    document, point = store.document, store.point
    for epoch in range(1, 13):
        document.root.set("epoch", str(epoch))
        document.root.set("update-client", "cibadmin")
        point = extend(point, document.version, document.configuration_digest(), ("n1",))
        store.perform(Persist(epoch, document.to_disk_bytes(), point))
    ran = run(cib, "cib archives")
    lines = ran.out.splitlines()
    assert len(lines) == 10
    assert lines[0] == f"{tmp_path}/cib/cib-11.raw: version 0.12, written by cibadmin"
    assert len(run(cib, "cib archives 12").out.splitlines()) == 12
    assert "invalid number of versions 'no'" in run(cib, "cib archives no").err
    file = lines[3].partition(":")[0]
    ran = run(cib, f"cib import {file} earlier", "cib list")
    assert ran.out.strip() == "earlier"
    assert b'epoch="9"' in (tmp_path / "shadows/shadow.earlier").read_bytes()


def test_a_line_that_fails_leaves_the_session_at_the_level_where_it_was(cib: Path) -> None:
    ran = run(cib, "node standby nobody", "configure show vip")
    assert "node 'nobody' is not known; nodes: alpha, beta" in ran.err
    assert ran.out.startswith("primitive vip")


def test_operations_lists_the_effective_history_of_a_resource(cib: Path) -> None:
    ran = run(cib, "resource operations vip")
    assert "vip_monitor_10000 (node=" in ran.out
    assert "db_" not in ran.out
    assert "resource 'vp' does not exist; did you mean 'vip'?" in run(cib, "resource operations vp").err


def test_ticket_is_granted_revoked_and_deleted_with_force(cib: Path) -> None:
    ran = run(cib, "site ticket grant db", "site ticket show db", "site ticket time db", force=True)
    assert ran.out.startswith("ticket db is granted\nticket db last time granted on ")
    ran = run(cib, "site ticket delete db")
    assert "Ticket 'db' is granted" in ran.err
    assert '<ticket_state id="db"' in ran.cib
    assert run(cib, "site ticket revoke db", "site ticket show db", force=True).out == "ticket db is revoked\n"
    assert "ticket_state" not in run(cib, "site ticket delete db", force=True).cib


def test_a_changed_status_is_saved_beside_a_configuration_and_loaded_again(cib: Path, tmp_path: Path) -> None:
    file = tmp_path / "lost.xml"
    ran = run(cib, "cibstatus node alpha offline", f"cibstatus save {file}", f"cibstatus load {file}", "cibstatus run")
    assert "OFFLINE: [ alpha beta ]" in ran.out
    assert ran.cib == TWO_NODES
    file.write_text("no CIB")
    assert "is not a CIB, so it was not overwritten" in run(cib, f"cibstatus save {file}").err
    assert file.read_text() == "no CIB"
    assert f"cannot read {tmp_path}/none" in run(cib, f"cibstatus load {tmp_path}/none").err


@pytest.mark.parametrize("line", ["node attribute alpha set x a\x00b", "configure primitive x Dummy fake=\x01\ud800"])
def test_input_that_is_invalid_in_xml_is_rejected(cib: Path, line: str) -> None:
    ran = run(cib, line)
    assert "invalid input: the input contains a control character or invalid UTF-8" in ran.err
    assert ran.cib == TWO_NODES


def test_short_host_name_matches_the_fully_qualified_name(cib: Path) -> None:
    cib.write_text(TWO_NODES.replace("beta", "beta.example.com"))
    assert "node 'beta' is not known; did you mean 'beta.example.com'?" in run(cib, "node standby beta").err


def test_status_shows_inactive_resources_by_default(cib: Path) -> None:
    assert "db\t(ocf:heartbeat:Dummy):\t Stopped" in run(cib, "status").out
    assert "Stopped" not in run(cib, "status bynode").out


class WithCluster(FileBackend):
    """A file that commands take for a cluster which is there."""

    def client(self) -> Client:
        return cast(Client, None)


def test_unmanaged_resource_is_reported_and_not_restarted(cib: Path) -> None:
    run(cib, "resource unmanage web")
    assert (
        "'web' will not stop now: it is unmanaged until you run 'crm resource manage web'"
        in run(cib, "resource stop web").err
    )
    run(cib, "resource manage web")
    assert "will not" not in run(cib, "resource start web").err
    run(cib, "maintenance on")
    ran = run(cib, "resource restart site", backend=WithCluster(str(cib)))
    assert "'site' was not restarted: the cluster is in maintenance until you run 'crm maintenance off'" in ran.err
    assert "Stopped" not in ran.cib
