"""The controller requests the lease for the node that should survive, and describes a race without a lease."""

import random

import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.member.lease_requests import LeaseRequests
from crmd.member.membership import KnownMembership
from crmd.recorded.cib_view import CibView
from crmd.recorded.fencer_adapter import devices_of
from heartbeat.messages import ClusterSettings, Member, Quorum, View, ViewInstalled
from stonith.fencer import Fencer
from tests.unit.crmd.fencing.test_fencer_integration import Replica
from tests.unit.stonith.bench import race

TOGETHER = ViewInstalled(
    View(1, "n1", (Member("n1", 1), Member("n2", 1))), Quorum(True, "majority", 2, 2, True), (), (), 0
)
ALONE = ViewInstalled(View(2, "n1", (Member("n1", 1),)), Quorum(True, "two_node", 1, 2, True), (), ("n2",), 0)
PRIORITY_DELAY = '<nvpair id="d" name="priority-fencing-delay" value="10s"/>'


def history(operations):
    return "".join(
        f'<lrm_resource id="{name}"><lrm_rsc_op id="{name}_last_0" operation="{operation}" interval="0" rc-code="0" '
        'op-status="0" call-id="1"/></lrm_resource>'
        for name, operation in operations.items()
    )


def cib(on_n1, on_n2, *, options="", updates=0):
    states = "".join(
        f'<node_state id="{number}" uname="n{number}"><lrm id="{number}"><lrm_resources>{history(operations)}'
        "</lrm_resources></lrm></node_state>"
        for number, operations in enumerate((on_n1, on_n2), 1)
    )
    return Document.from_bytes(
        f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="{updates}"><configuration>
        <crm_config><cluster_property_set id="o">{options}</cluster_property_set></crm_config>
        <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes><resources>
        <primitive id="power" class="stonith" type="fence_x"/>
        <primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>
        <clone id="cl"><meta_attributes id="m"><nvpair id="p" name="priority" value="10"/></meta_attributes>
        <primitive id="db" class="ocf" provider="heartbeat" type="Stateful"/></clone>
        </resources><constraints/></configuration><status>{states}</status></cib>""".encode()
    )


class Node:
    def __init__(self, document, name="n1"):
        self.replica = Replica(document)
        view = CibView(self.replica)
        view.voters = ("n1", "n2")
        self.membership = KnownMembership()
        self.membership.settings = ClusterSettings(deadtime_ms=12_000)
        self.membership.installed(TOGETHER, 0, fencing=True)
        fencer = Fencer("n1", random.Random(1))
        fencer.handle(devices_of(document, concurrent=True), 0)
        self.requests = LeaseRequests(name, view, self.membership, fencer)
        self.requests.review(0, is_idle=True)

    def race_at(self, now, **changes):
        self.membership.installed(replace(ALONE, **changes), now, fencing=True)
        return self.requests.race_against("n2", now)


@pytest.mark.parametrize(
    ("on_n1", "on_n2", "options", "holder"),
    [
        ({"power": "start"}, {"web": "start"}, "", "n2"),
        ({"db": "start", "web": "start"}, {"db": "promote"}, "", "n1"),
        ({"db": "start", "web": "start"}, {"db": "promote"}, PRIORITY_DELAY, "n2"),
    ],
)
def test_the_holder_runs_more_resources_or_those_with_the_higher_priority(on_n1, on_n2, options, holder):
    assert Node(cib(on_n1, on_n2, options=options)).requests.request.holder == holder


def test_the_request_follows_a_move_as_soon_as_the_cluster_is_idle():
    node = Node(cib({"web": "start"}, {}))
    node.replica.document = cib({"web": "stop"}, {"web": "start"}, updates=1)
    assert not node.requests.review(100, is_idle=False)
    assert node.requests.review(100, is_idle=True)
    assert node.requests.request.holder == "n2"


def test_a_restarted_controller_releases_the_lease_only_after_the_gap():
    requests = Node(cib({}, {})).requests
    requests.controller_restarted(0)
    requests.review(28_000, is_idle=True)
    assert requests.released_in == 0
    requests.review(28_500, is_idle=True)
    assert requests.released_in == 1


def test_without_a_lease_a_node_is_first_only_if_its_peer_must_know_it():
    assert Node(cib({"web": "start"}, {})).race_at(60_000).is_first
    node = Node(cib({}, {"web": "start"}))
    node.replica.document = cib({"web": "start"}, {"web": "stop"}, updates=1)
    node.requests.review(48_000, is_idle=True)
    assert not node.race_at(60_000).is_first


def test_without_a_lease_a_paused_node_is_not_first():
    node = Node(cib({"web": "start"}, {}))
    node.membership.lost(50_000)
    assert not node.race_at(60_000).is_first


def test_a_vote_replaces_the_lease_unless_the_peer_may_still_be_fencing():
    chosen = replace(ALONE.quorum, undisputed=True)
    lease = race(held=False).lease
    ignoring = cib({}, {}, options='<nvpair id="q" name="no-quorum-policy" value="ignore"/>')
    assert Node(cib({}, {})).race_at(0, quorum=chosen, lease=replace(lease, is_renewed=True)) is None
    assert Node(cib({}, {})).race_at(0, quorum=chosen, lease=replace(lease, is_renewed=False)).yield_ms > 28_500
    assert Node(cib({}, {})).race_at(0, quorum=chosen).yield_ms > 28_500
    assert Node(ignoring).race_at(0, quorum=chosen, lease=lease).lease == lease


def test_a_node_that_fences_without_quorum_needs_the_lease():
    lease = race(held=False).lease
    assert Node(cib({}, {})).race_at(0, quorum=Quorum(False, "none", 1, 2, False), lease=lease).lease == lease


@pytest.mark.parametrize(("vote_at", "waits"), [(1000, False), (9000, True)])
def test_a_late_vote_waits_for_a_command_of_its_previous_holder(vote_at, waits):
    node = Node(cib({}, {}))
    node.race_at(0, quorum=Quorum(False, "none", 1, 2, False), lease=race(held=True).lease)
    node.membership.quorum_changed(replace(ALONE.quorum, undisputed=True), vote_at)
    assert (node.requests.race_against("n2", vote_at) is not None) == waits
    assert node.requests.race_against("n2", 60_000) is None


def test_two_nodes_that_both_yield_take_different_turns():
    nodes = {target: Node(cib({}, {}), name) for name, target in (("n1", "n2"), ("n2", "n1"))}
    for node in nodes.values():
        node.membership.installed(ALONE, 0, fencing=True)
    one, two = (node.requests.race_against(target, 0) for target, node in nodes.items())
    assert (one.is_first, two.is_first) == (False, False)
    assert two.yield_ms - one.yield_ms > 12_000 + 28_500
