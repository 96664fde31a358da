"""Incremental scheduling evaluates only changed resources and the resources related to them."""

from __future__ import annotations

import pytest
from lxml import etree

from cib.document import Document
from cib.patchset import diff
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.scheduler import Outcome
from pengine.unpack import LiveDocument
from tests.transcripts.pengine.clusters import NOW, build

CLUSTER = """
option stonith-enabled=false
defaults rsc resource-stickiness=100
node n1
node n2
node n3
primitive web ocf:heartbeat:apache op monitor interval=10s
primitive vip ocf:heartbeat:IPaddr2 op monitor interval=10s
colocation web-with-vip INFINITY web vip
primitive db ocf:heartbeat:pgsql op monitor interval=10s
primitive log ocf:heartbeat:Dummy op monitor interval=10s
clone logs log
history n1 vip start 0
history n1 vip monitor=10000 0
history n2 vip monitor 7
history n3 vip monitor 7
history n1 web start 0
history n1 web monitor=10000 0
history n2 web monitor 7
history n3 web monitor 7
history n2 db start 0
history n2 db monitor=10000 0
history n1 db monitor 7
history n3 db monitor 7
history n1 log start 0
history n1 log monitor=10000 0
history n2 log start 0
history n2 log monitor=10000 0
history n3 log start 0
history n3 log monitor=10000 0
"""
LOST = "state n3 in_ccm=false crmd=offline join=down expected=down"


def document(text: str, epoch: int) -> Document:
    root = build(text)[0]
    root.set("epoch", str(epoch))
    return Document.from_bytes(etree.tostring(root))


class Cluster:
    """A cluster at rest, about which something was decided before."""

    def __init__(self, text: str = CLUSTER) -> None:
        self._text = text
        self._epoch = 1
        self._document = document(text, 1)
        self._live = LiveDocument(document(text, 1))
        self._decisions = IncrementalScheduler()
        assert actions(self._decisions.decide(self._live.state(), NOW)) == []

    def after(self, text: str) -> Outcome:
        """The decision once the cluster is as this text says."""
        self._epoch += 1
        after = document(text, self._epoch)
        self._live.update(diff(self._document, after))
        self._document = after
        return self._decisions.decide(self._live.state(), NOW)

    def after_adding(self, *lines: str) -> Outcome:
        """The decision once these lines are true as well."""
        self._text += "".join(f"{line}\n" for line in lines)
        return self.after(self._text)


def looked_at(outcome: Outcome) -> set[str]:
    return {resource.id for resource in outcome.cluster.resources}


def actions(outcome: Outcome) -> list[str]:
    steps = [action for synapse in outcome.graph.synapses for action in synapse.actions]
    return sorted(f"{action.task_key} {action.node_name}" for action in steps if action.node_name)


def test_unchanged_cluster_evaluates_nothing() -> None:
    assert looked_at(Cluster().after(CLUSTER)) == set()


@pytest.mark.parametrize(
    ("line", "resources"),
    [
        ("history n2 db monitor=10000 7", {"db"}),
        ("history n1 vip monitor=10000 7", {"vip", "web"}),
        ("attribute n2 fail-count-db#monitor_10000=1", {"db"}),
        ("attribute n2 colour=red", set()),
        ("location db-likes-n1 db 50 n1", {"db"}),
        ("order db-first Mandatory db web", {"db", "vip", "web"}),
        ("primitive other ocf:heartbeat:Dummy", {"other"}),
    ],
)
def test_changed_and_related_resources_are_evaluated(line: str, resources: set[str]) -> None:
    assert looked_at(Cluster().after_adding(line)) == resources


@pytest.mark.parametrize("line", ["option no-quorum-policy=freeze", "defaults rsc migration-threshold=5", "quorum no"])
def test_global_change_evaluates_everything(line: str) -> None:
    assert looked_at(Cluster().after_adding(line)) == {"vip", "web", "db", "logs"}


def test_resource_is_evaluated_until_its_actions_complete() -> None:
    cluster = Cluster()
    failed = cluster.after_adding("history n2 db monitor=10000 7")
    assert actions(failed) == ["db_monitor_10000 n2", "db_start_0 n2", "db_stop_0 n2"]
    assert looked_at(cluster.after_adding("history n1 vip monitor=10000 0")) == {"db", "vip", "web"}
    restarted = ("history n2 db stop 0", "history n2 db start 0", "history n2 db monitor=10000 0")
    assert looked_at(cluster.after_adding(*restarted)) == {"db"}
    assert looked_at(cluster.after_adding()) == set()


def test_departed_node_affects_only_its_resources() -> None:
    lost = Cluster().after_adding(LOST)
    assert (looked_at(lost), actions(lost)) == (set(), [])
    lost = Cluster().after_adding(LOST.replace("n3", "n2"))
    assert looked_at(lost) == {"db"}
    assert "db_start_0 n3" in actions(lost)


def test_departed_node_affects_a_resource_with_a_migration_to_it() -> None:
    monitor = "history n1 log monitor=10000 0\n"
    migration = "history n1 log migrate_to 0 id=log_migrate_to_0 migrate_source=n1 migrate_target=n3\n"
    text = CLUSTER.replace(monitor, migration + monitor)
    full = IncrementalScheduler().decide(LiveDocument(document(text + LOST, 1)).state(), NOW)
    assert actions(Cluster(text).after_adding(LOST)) == actions(full) != []


def test_with_fencing_an_offline_node_affects_its_clones() -> None:
    """Nobody knows whether an instance is still active on it."""
    device = "primitive device stonith:fence_dummy\nhistory n1 device start 0\n"
    device += "history n2 device monitor 7\nhistory n3 device monitor 7\n"
    lost = Cluster(CLUSTER.replace("stonith-enabled=false", "stonith-enabled=true") + device).after_adding(LOST)
    assert looked_at(lost) == {"logs", "device"}
    assert actions(lost) == ["stonith-n3-reboot n3"]


PROMOTABLE = """
node n1
node n2
node n3
node n4
primitive device stonith:fence_dummy
history n1 device start 0
history n2 device monitor 7
history n3 device monitor 7
history n4 device monitor 7
primitive db ocf:heartbeat:Stateful
clone dbs db meta promotable=true
attribute n2 master-db=5
attribute n3 master-db=10
attribute n4 master-db=7
history n1 db start 0
history n2 db start 0
history n3 db promote 0
history n4 db start 0
"""


def test_loss_of_the_promoted_instance_evaluates_only_its_successor() -> None:
    lost = Cluster(PROMOTABLE).after_adding(LOST.replace("expected=down", "expected=member"))
    assert {name for name in lost.cluster.by_id if ":" in name} == {"db:2", "db:3"}
    assert actions(lost) == ["db_promote_0 n4", "stonith-n3-reboot n3"]


def test_joining_node_affects_everything() -> None:
    cluster = Cluster(CLUSTER + LOST)
    assert looked_at(cluster.after(CLUSTER)) == {"vip", "web", "db", "logs"}


EVEN = """
option stonith-enabled=false
node n1
node n2
primitive a ocf:heartbeat:Dummy
primitive b ocf:heartbeat:Dummy
primitive c ocf:heartbeat:Dummy
history n1 a start 0
history n2 a monitor 7
history n2 b start 0
history n1 b monitor 7
history n1 c start 0
history n2 c monitor 7
"""


def test_balanced_resources_are_reevaluated_when_others_move() -> None:
    """Without stickiness all three are spread evenly, in their order: the second one takes the place of the first."""
    moved = Cluster(EVEN).after_adding("location ban a -INFINITY n1")
    assert looked_at(moved) == {"a", "b", "c"}
    assert [step for step in actions(moved) if "start" in step] == ["a_start_0 n2", "b_start_0 n1"]


def test_skipped_resources_still_count_towards_node_load() -> None:
    cluster = Cluster(EVEN.replace("node n2", "node n2\ndefaults rsc resource-stickiness=1"))
    added = cluster.after_adding("primitive d ocf:heartbeat:Dummy")
    assert looked_at(added) == {"d"}
    assert [step for step in actions(added) if "start" in step] == ["d_start_0 n2"]
