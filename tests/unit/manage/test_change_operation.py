"""`make_change` keeps concurrent changes, commits only what was approved, and stops resources before their removal."""

import pytest

from cib.requests import Request
from cib.tree.xml import serialise
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.root import LEVEL
from crmsh.shell.atomic_script import run_atomically
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.change.operation import AcceptingRemovals, ChangeRejected, Dialogue, make_change
from manage.configuration.change.raw_requests import apply_requests
from manage.configuration.change.review import Review
from manage.configuration.checks.precommit_checks import CheckPolicy
from manage.configuration.editing.merge_documents import Conflict
from manage.state.command_outcomes.preview_lines import preview_lines
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.status.reader import read_status
from manage.state.status.stopped_resources import names_to_explain
from tests.unit.crmsh.configuration.test_apply import CLUSTER
from tests.unit.crmsh.shell import run

SITE = """\
property stonith-enabled=false
primitive storage ocf:pacekeeper:Dummy
primitive server ocf:pacekeeper:Dummy
primitive other ocf:pacekeeper:Dummy
group stack storage server
"""
CHECKS = CheckPolicy(agents=False)


class Cluster(FileBackend):
    """A live cluster in a file. It acts only while a command waits, and records the configuration at that time."""

    live = True

    def __init__(self, path):
        super().__init__(str(path))
        self.path = path
        self.stopped_under = []
        self.while_waiting = lambda: None
        self.stops_fail = False

    def client(self):
        return self

    def wait_idle(self, timeout_ms):
        self.while_waiting()
        plan = ClusterPlan(self.parsed().root)
        stops = sorted(step.subject for step in plan.steps if step.action == "stop")
        if stops:
            self.stopped_under.append((stops, self.resources()))
        if not self.stops_fail:
            self.write(serialise(plan.final_cib))

    def resources(self):
        return read_copy(self).names("primitive", "group")

    def other_client(self, line):
        ran = run(self.path, line, force=True)
        assert not ran.failed, ran.err

    def edited(self, *lines):
        copy = read_copy(self)
        for line in lines:
            copy.enter(line)
        return copy

    def without(self, *names):
        copy = read_copy(self)
        copy.delete(list(names))
        return copy


@pytest.fixture
def cluster(tmp_path):
    path = tmp_path / "cib.xml"
    path.write_text(CLUSTER)
    run(path, "configure", *SITE.splitlines(), "commit")
    made = Cluster(path)
    made.wait_idle(0)
    return made


def replace_whole(cluster):
    apply_requests(cluster, [Request("replace", xml=cluster.without("storage", "server").text.encode())])


def load_push(cluster):
    file = cluster.path.with_name("site.crm")
    file.write_text("".join(line for line in SITE.splitlines(True) if "server" not in line and "storage" not in line))
    assert not run(cluster.path, f"configure load push {file}", force=True, backend=cluster).failed


@pytest.mark.parametrize(
    "remove",
    [
        lambda cluster: run(cluster.path, "configure delete --force stack storage server", backend=cluster),
        lambda cluster: edit(cluster, lambda copy: copy.delete(["storage", "server"])),
        lambda cluster: apply_requests(cluster, [Request("delete", "resources", xml=b'<group id="stack"/>')]),
        load_push,
        replace_whole,
    ],
)
def test_removed_resources_stop_while_their_group_exists(cluster, remove):
    before = cluster.resources()
    remove(cluster)
    assert cluster.stopped_under == [(["server", "storage"], before)]
    assert cluster.resources() == ["other"]


def test_a_removal_needs_consent(cluster):
    before = cluster.read()
    with pytest.raises(ChangeRejected, match="storage is running"):
        make_change(cluster, cluster.without("storage"), CHECKS)
    assert cluster.read() == before


def test_the_review_includes_the_stop_of_a_dependent(cluster):
    review = make_change(cluster, cluster.without("storage"), CHECKS, AcceptingRemovals())
    steps = [(step.action, step.subject) for step in review.effects.steps]
    assert steps == [("stop", "storage"), ("stop", "server"), ("start", "server")]
    assert "Stopped" not in read_copy(cluster).text


def test_nothing_is_removed_if_a_resource_does_not_stop(cluster):
    cluster.stops_fail = True
    before = run(cluster.path, "configure show").out
    with pytest.raises(Failure, match="storage, server did not stop"):
        make_change(cluster, cluster.without("storage", "server"), CHECKS, AcceptingRemovals())
    assert run(cluster.path, "configure show").out == before


def test_a_change_during_the_stop_is_kept(cluster):
    cluster.while_waiting = lambda: cluster.other_client("configure location home other 50: n2")
    make_change(cluster, cluster.without("storage", "server"), CHECKS, AcceptingRemovals())
    assert (cluster.resources(), read_copy(cluster).names("rsc_location")) == (["other"], ["home"])


def test_a_conflicting_change_during_the_stop_restores_the_roles(cluster):
    cluster.while_waiting = lambda: cluster.other_client("resource param server set fake 2")
    with pytest.raises(Conflict):
        make_change(cluster, cluster.without("storage", "server"), CHECKS, AcceptingRemovals())
    assert "server" in cluster.resources()
    assert "Stopped" not in read_copy(cluster).text


class Interrupted(Dialogue):
    """A user who reads each preview, while another client commits during the first one."""

    def __init__(self, cluster, line):
        self.cluster = cluster
        self.line = line
        self.previews = []

    def confirm(self, review):
        self.previews.append([step.subject for step in review.effects.interruptions])
        if len(self.previews) == 1:
            self.cluster.other_client(self.line)


@pytest.mark.parametrize(
    ("line", "previews"),
    [
        ("configure property batch-limit=5", [[]]),
        ("configure order o Mandatory: extra stack", [[], ["storage", "server"]]),
    ],
)
def test_approval_is_repeated_only_if_the_change_would_interrupt_more(cluster, line, previews):
    cluster.other_client("configure primitive late ocf:pacekeeper:Dummy meta target-role=Stopped")
    cluster.other_client("configure primitive extra ocf:pacekeeper:Dummy")
    dialogue = Interrupted(cluster, line)
    make_change(cluster, cluster.edited("order first Mandatory: late extra"), CHECKS, dialogue)
    assert dialogue.previews == previews
    assert "first" in read_copy(cluster).names()


def test_the_checks_see_a_concurrent_change(cluster):
    cluster.other_client("configure primitive idle ocf:pacekeeper:Dummy meta target-role=Stopped")
    change = cluster.edited("order forth Mandatory: idle other")
    cluster.other_client("configure order back Mandatory: other idle")
    with pytest.raises(ChangeRejected, match="loop"):
        make_change(cluster, change, CHECKS)


LOOP = ("order forth Mandatory: stack other", "order back Mandatory: other stack")


@pytest.mark.parametrize(
    ("lines", "is_committed"),
    [
        ((*LOOP, "commit force"), True),
        ((*LOOP, "commit force", "property batch-limit=5", "commit"), True),
        (("property batch-limit=5", "commit force", *LOOP), False),
        (("property batch-limit=5", "commit force", "erase", "property stonith-enabled=false", "commit"), False),
        (("erase", "property stonith-enabled=false", "commit force", "property batch-limit=5"), True),
    ],
)
def test_commit_force_in_an_atomic_script_forces_only_the_changes_before_it(cluster, lines, is_committed):
    before = cluster.read()
    session = ShellSession(cluster, atomic=True, path=[LEVEL])
    run_atomically(session, ["configure", *lines])
    assert (not session.failed, cluster.read() != before) == (is_committed, is_committed)


def test_the_preview_names_every_node_on_which_a_former_clone_stops(cluster):
    cluster.other_client("configure clone others other")
    cluster.wait_idle(0)
    review = make_change(cluster, cluster.without("others"), CHECKS)
    assert sorted(step.origin for step in review.effects.interruptions) == ["n1", "n2"]


def test_a_renamed_clone_leaves_no_resource_that_should_run(cluster):
    for line in ("configure clone others other", "resource stop others"):
        cluster.other_client(line)
        cluster.wait_idle(0)
    cluster.other_client("configure rename other renamed")
    assert names_to_explain(read_status(cluster.parsed())) == []


def test_the_preview_does_not_rule_out_a_promotion_that_the_agent_has_yet_to_allow(cluster):
    for line in (
        "configure clone others other meta promotable=true",
        "configure colocation with-primary inf: stack others:Promoted",
        "node attribute n1 set master-other 10",
    ):
        cluster.other_client(line)
    cluster.wait_idle(0)
    change = read_copy(cluster)
    change.rename("other", "renamed")
    lines = [each.text for each in preview_lines(Review(change, cluster).effects) if each.kind == "down"]
    assert [line.partition(":")[0] for line in lines] == ["storage may stay down", "server may stay down"]


def test_the_advice_after_a_rejected_deletion_includes_the_deletion(cluster, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(cluster.path.parent))
    cluster.while_waiting = lambda: cluster.other_client("resource param storage set fake 2")
    ran = run(cluster.path, "configure delete --force storage", backend=cluster)
    assert "Before you load it, run 'crm configure delete storage'" in ran.err


@pytest.mark.parametrize("line", ["resource unmanage stack", "resource maintenance stack on"])
def test_unmanaged_resources_stop_in_order_because_their_removal_would_stop_them(cluster, line):
    cluster.other_client(line)
    before = cluster.resources()
    ran = run(cluster.path, "configure delete --force storage server", backend=cluster)
    assert (ran.failed, cluster.stopped_under) == (False, [(["server", "storage"], before)]), ran.err
    assert "when maintenance ends" not in ran.err


def test_storage_is_not_removed_under_an_unmanaged_server(cluster):
    cluster.other_client("resource unmanage stack")
    before = run(cluster.path, "configure show").out
    ran = run(cluster.path, "configure delete --force storage", backend=cluster)
    assert "storage did not stop" in ran.err
    assert run(cluster.path, "configure show").out == before


def test_an_online_node_cannot_be_deleted(cluster):
    before = cluster.read()
    ran = run(cluster.path, "configure delete n2", backend=cluster)
    assert "run 'crm cluster remove n2'" in ran.err
    assert cluster.read() == before


def test_a_removal_in_maintenance_is_rejected_only_if_a_running_resource_depends_on_it(cluster):
    cluster.other_client("maintenance on")
    ran = run(cluster.path, "configure rename storage disk", force=True, backend=cluster)
    assert "would later stop it while server depends on it" in ran.err
    assert "storage" in cluster.resources()
    assert not run(cluster.path, "configure rename server app", force=True, backend=cluster).failed


@pytest.mark.parametrize(
    ("preparation", "removal", "is_rejected"),
    [
        ("resource stop disk", "delete disk", True),
        ("resource start disk", "delete --force disk", True),
        ("resource stop shop", "delete disk", False),
        ("resource stop database", "delete --force disk", False),
        ("resource stop disk", "delete disk database", False),
        ("resource stop disk", "rename disk volume", False),
    ],
)
def test_a_filesystem_is_not_removed_from_below_an_enabled_server(cluster, preparation, removal, is_rejected):
    for line in (
        "primitive disk Filesystem device=/dev/sdb1 directory=/srv/shop fstype=ext4",
        "primitive address IPaddr2 ip=192.0.2.10",
        "primitive database ocf:heartbeat:pgsql",
        "group shop disk address database",
    ):
        cluster.other_client(f"configure {line}")
    cluster.other_client(preparation)
    cluster.wait_idle(0)
    ran = run(cluster.path, f"configure {removal}", backend=cluster)
    assert ("database would start without its data, on the node's own /srv/shop" in ran.err) == is_rejected
    assert ("disk" in cluster.resources()) == is_rejected, ran.err
