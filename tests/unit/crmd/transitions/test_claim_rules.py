"""The results that create and release a claim, and the actions that a claim blocks."""

from itertools import count
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.claims.gate import Gate
from crmd.claims.ledger import Ledger
from crmd.recorded.cib_view import CibView
from crmd.recorded.transition_actions import operation_of
from lrmd.messages import AgentTraits, Finished, OperationStatus, ResourceState, ResourceTable
from pengine.graph import RSC_OP, Action, ResourceRef
from tests.unit.crmd.stack import cib

NODES = ("n1", "n2", "n3")
CLONE = {"clone": "0", "clone_max": "3", "globally_unique": "false"}
DISK = ("ocf:Filesystem", {"device": "/dev/sdb1", "directory": "/a"})
OTHER_DISK = ("ocf:Filesystem", {"device": "/dev/sdc1", "directory": "/a"})


class Site:
    """A ledger and its gate. Each resource is defined by `CLASS:TYPE`, its parameters and optional XML."""

    def __init__(self, **resources):
        self.replica, self.calls, self.lost = SimpleNamespace(), count(1), set()
        self.configure(**resources or {"app": ("ocf:Dummy", {})})
        view = CibView(self.replica)
        self.ledger = Ledger(view)
        self.gate = Gate(self.ledger, view, lambda node: node not in self.lost)

    def configure(self, **resources):
        self.resources, xml = resources, ""
        for name, (agent, values, *more) in resources.items():
            standard, kind = agent.split(":")
            pairs = "".join(f'<nvpair id="{name}-{k}" name="{k}" value="{v}"/>' for k, v in values.items())
            xml += f'<primitive id="{name}" class="{standard}" type="{kind}">{"".join(more)}'
            xml += f'<instance_attributes id="{name}-p">{pairs}</instance_attributes></primitive>'
        self.replica.document = Document.from_bytes(cib(xml, nodes=NODES).encode())

    def action(self, task, name, node, **meta):
        agent, values, *_ = self.resources[name.partition(":")[0]]
        standard, kind = agent.split(":")
        attributes = values | {f"CRM_meta_{key}": value for key, value in {"on_node": node, **meta}.items()}
        return Action(1, RSC_OP, task, "", node, resource=ResourceRef(name, standard, "", kind), attributes=attributes)

    def blocker(self, task, name, node, *, may_delay=True, precedes_fencing=False, **meta):
        action = replace(self.action(task, name, node, **meta), precedes_fencing=precedes_fencing)
        claim = self.gate.admit(action, operation_of(action, task), may_delay=may_delay)
        return claim and claim.key

    def result(self, task, name, node, code=0, status=OperationStatus.DONE, **meta):
        operation = operation_of(self.action(task, name, node, **meta), task)
        traits = AgentTraits(None, ("pin",), ("config", "port", "pin"))
        return Finished(0, next(self.calls), operation, None, code, status, "", "", 0, 0, 0, 0, traits)

    def run(self, task, name, node, code=0, status=OperationStatus.DONE, **meta):
        assert self.blocker(task, name, node, may_delay=False, **meta) is None
        self.ledger.finished(node, self.result(task, name, node, code, status, **meta))


@pytest.mark.parametrize(
    ("task", "code", "more", "released"),
    [
        ("stop", 0, {}, True),
        ("stop", 1, {}, False),
        ("stop", 1, {"on_fail": "ignore"}, True),
        ("stop", 193, {"on_fail": "ignore"}, False),
        ("stop", 0, {"may_arrive_from": "n3"}, False),
        ("monitor", 7, {}, True),
        ("monitor", 5, {}, True),
        ("monitor", 5, {"status": OperationStatus.NOT_INSTALLED}, False),
        ("monitor", 7, {"status": OperationStatus.TIMEOUT}, False),
        ("monitor", 6, {}, False),
        ("monitor", 7, {"interval": "1000"}, True),
        ("monitor", 5, {"interval": "1000"}, False),
        ("migrate_to", 0, {"migrate_source": "n1", "migrate_target": "n3"}, False),
    ],
)
def test_only_proof_of_absence_releases_a_claim(task, code, more, released):
    site = Site()
    site.run("start", "app", "n1")
    site.run(task, "app", "n1", code, **more)
    assert site.blocker("start", "app", "n2") == (None if released else ("n1", "app"))


@pytest.mark.parametrize(("task", "code"), [("monitor", 0), ("monitor", 1), ("monitor", 193), ("start", 1)])
def test_an_active_or_inconclusive_result_creates_a_claim(task, code):
    site = Site()
    site.run(task, "app", "n1", code)
    assert site.blocker("start", "app", "n2") == ("n1", "app")


def test_an_earlier_result_does_not_release_the_claim_of_a_later_start():
    site = Site()
    stale = site.result("monitor", "app", "n1", 7)
    assert site.blocker("start", "app", "n1") is None
    site.ledger.finished("n1", stale)
    assert site.blocker("start", "app", "n2") == ("n1", "app")
    site.ledger.finished("n1", site.result("start", "app", "n1"))
    site.ledger.finished("n1", stale)
    assert site.blocker("start", "app", "n2") == ("n1", "app")


def test_new_parameters_prove_nothing_about_the_old_instance():
    site = Site(fs=DISK)
    site.run("start", "fs", "n1")
    site.configure(fs=OTHER_DISK)
    site.run("monitor", "fs", "n1", 7, interval="1000")
    assert site.blocker("start", "fs", "n1") == ("n1", "fs")


def test_a_migration_claims_its_target_and_ignores_only_its_source():
    site, ends = Site(), {"migrate_source": "n1", "migrate_target": "n2"}
    site.run("start", "app", "n1")
    site.run("monitor", "app", "n2", 7, **ends)
    assert site.ledger.nodes() == ["n1", "n2"]
    assert site.blocker("migrate_to", "app", "n1", **ends) is None
    site.run("monitor", "app", "n3", 0)
    assert site.blocker("migrate_to", "app", "n1", **ends) == ("n3", "app")
    assert site.blocker("migrate_from", "app", "n2", **ends) == ("n3", "app")


@pytest.mark.parametrize("limit", [1, 2, 3])
@pytest.mark.parametrize(("task", "option"), [("start", "clone_max"), ("promote", "promoted_max")])
def test_a_clone_is_limited_by_its_options(task, option, limit):
    site = Site()
    admitted = [node for node in NODES if not site.blocker(task, "app", node, **CLONE | {option: str(limit)})]
    assert len(admitted) == limit


def test_the_instances_of_a_unique_clone_are_separate_resources():
    site, meta = Site(), CLONE | {"globally_unique": "true"}
    site.run("start", "app:0", "n1", **meta)
    site.run("start", "app:1", "n1", **meta)
    assert site.blocker("start", "app:0", "n2", **meta) == ("n1", "app:0")
    assert site.blocker("start", "app", "n2") is not None


@pytest.mark.parametrize(("task", "code", "lowered"), [("demote", 0, True), ("demote", 1, False), ("monitor", 0, True)])
def test_a_promotion_waits_for_the_demotion(task, code, lowered):
    site = Site()
    site.run("promote", "app", "n1", 1, **CLONE)
    site.run(task, "app", "n1", code, **CLONE)
    assert (site.blocker("promote", "app", "n2", **CLONE) is None) is lowered


@pytest.mark.parametrize(
    ("old", "new", "conflicts"),
    [
        (DISK, ("ocf:Filesystem", {"device": "/dev/sdb1", "directory": "/b"}), True),
        (DISK, OTHER_DISK, False),
        (("ocf:IPaddr", {"ip": "192.0.2.1"}), ("ocf:IPaddr2", {"ip": "192.0.2.1", "nic": "eth1"}), True),
        (("systemd:nginx", {}), ("service:nginx.service", {}), True),
        (("systemd:nginx", {}), ("systemd:redis", {}), False),
        (("ocf:db", {"config": "a", "log": "1"}), ("ocf:db", {"config": "a", "log": "2"}), True),
        (("ocf:db", {"config": "a", "port": "1"}), ("ocf:db", {"config": "b", "port": "1"}), False),
        (("ocf:db", {"log": "1", "pin": "1"}), ("ocf:db", {"log": "1", "pin": "2"}), True),
        (("ocf:db", {"log": "1"}), ("ocf:web", {"log": "1"}), False),
        (("ocf:Dummy", {}), ("ocf:Dummy", {}), False),
    ],
)
def test_a_deleted_resource_blocks_the_successor_for_its_object(old, new, conflicts):
    site = Site(old=old)
    site.run("start", "old", "n1")
    site.configure(new=new)
    assert (site.blocker("start", "new", "n2") is not None) is conflicts


STOPPED = '<meta_attributes id="m"><nvpair id="m1" name="target-role" value="Stopped"/></meta_attributes>'


@pytest.mark.parametrize("old", [OTHER_DISK, (*DISK, STOPPED)])
def test_a_device_passes_to_another_resource_only_after_its_stop(old):
    site = Site(fs1=DISK)
    site.run("start", "fs1", "n1")
    site.configure(fs1=old, fs2=DISK)
    assert site.blocker("start", "fs2", "n2") == site.blocker("monitor", "fs2", "n1") == ("n1", "fs1")
    assert site.blocker("monitor", "fs2", "n2") is None
    site.run("stop", "fs1", "n1")
    assert site.blocker("start", "fs2", "n2") is None


def test_equally_named_local_devices_never_conflict():
    site = Site(fs1=DISK, fs2=DISK)
    site.run("start", "fs1", "n1")
    site.run("start", "fs2", "n2")
    site.configure(fs2=DISK)
    site.run("stop", "fs2", "n2")
    assert site.blocker("start", "fs2", "n2") is None


def test_a_value_from_a_referenced_set_is_current():
    site = Site(fs1=DISK)
    site.run("start", "fs1", "n1")
    site.configure(fs1=(*OTHER_DISK, '<instance_attributes id-ref="fs2-p"/>'), fs2=DISK)
    assert site.blocker("start", "fs2", "n2") is None


def test_requires_quorum_waives_only_the_claim_of_a_lost_node():
    site = Site()
    site.run("start", "app", "n1")
    assert site.blocker("start", "app", "n2", precedes_fencing=True) == ("n1", "app")
    site.lost.add("n1")
    assert site.blocker("start", "app", "n2") == ("n1", "app")
    assert site.blocker("start", "app", "n2", precedes_fencing=True) is None


def test_a_claim_does_not_depend_on_a_password():
    def claim(password):
        site = Site(db=("ocf:db", {"host": "h", "password": password, "url": f"x://u:{password}@h"}))
        site.run("start", "db", "n1")
        return site.ledger.get("n1", "db")

    assert claim("one") == claim("two")


def test_a_join_keeps_a_claim_only_while_the_executor_lists_the_resource():
    site = Site(fs=DISK)
    site.run("promote", "fs", "n1")
    claim, agent = site.ledger.get("n1", "fs"), site.result("start", "fs", "n1").operation.agent
    site.ledger.reported("n1", ResourceTable((ResourceState("fs", agent, (), (), (), unknown=True),), ("fs",), None))
    assert list(site.ledger) == [claim]
    site.ledger.reported("n1", ResourceTable((), (), None))
    assert list(site.ledger) == []
