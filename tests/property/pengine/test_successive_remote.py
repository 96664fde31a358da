"""Incremental scheduler runs match full runs while remote, guest and bundle nodes join and leave."""

from __future__ import annotations

from random import Random

import pytest
from lxml import etree

from cib.document import Document
from manage.state.simulation.status_updates import write_changes
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.scheduler import schedule
from pengine.simulation.graph_execution import simulate
from pengine.unpack import LiveDocument, unpack
from tests.property.pengine.test_successive import move_node, patch_to, told
from tests.seeds import BULK, try_seeds
from tests.transcripts.pengine.clusters import NOW, build

CLUSTERS = 300 if BULK else 10
STEPS = 24
DUMMY = "ocf:heartbeat:Dummy op monitor interval=10s"
CONNECTION = "ocf:pacemaker:remote op monitor interval=10s"


def cluster(chance: Random) -> Document:
    lines = [
        f"option stonith-enabled={chance.choice(('true', 'false'))}",
        f"defaults rsc resource-stickiness={chance.choice((0, 100, 100))}",
        *(f"node n{number}" for number in range(3)),
        "primitive power stonith:fence_dummy",
        *(f"primitive r{number} {DUMMY}" for number in range(6)),
        *(f"location l{number} r{number} 1000 {chance.choice(('n0', 'n1', 'far', 'guest'))}" for number in range(4)),
        f"primitive far {CONNECTION}",
    ]
    optional = (
        f"primitive farther {CONNECTION} params reconnect_interval=60",
        f"primitive vm {DUMMY} meta remote-node=guest",
        f"primitive inside {DUMMY}\nbundle b image 2 192.0.2.1 inside",
        f"primitive c {DUMMY}\nclone everywhere c",
        "colocation together INFINITY r4 r5",
    )
    lines += [line for line in optional if chance.randrange(2)]
    return Document.from_bytes(etree.tostring(build("\n".join(["cib admin_epoch=0", *lines]))[0]))


def disturb(document: Document, chance: Random, taken_out: list[etree._Element]) -> None:
    """Something that the controller records of such nodes, or that an administrator does to them."""
    root, way = document.root, chance.randrange(8)
    states = root.findall("status/node_state[@remote_node='true']")
    resources = root.find("configuration/resources")
    assert resources is not None
    if way == 0 or not states:
        move_node(document, chance)
        return
    state = chance.choice(states)
    histories = root.findall(f"status/node_state/lrm/lrm_resources/lrm_resource[@id='{state.get('id')}']")
    if way == 1:
        state.attrib.update({"in_ccm": str(NOW), "node_fenced": "0", "absent": ""})
    elif way == 2:
        state.attrib.update({"in_ccm": "0", "node_fenced": chance.choice(("0", str(NOW)))})
        del state[: chance.choice((0, len(state)))]
    elif way == 3:
        state.attrib.update({"in_ccm": "0", "absent": "" if state.get("absent") else "it was stopped"})
    elif way in (4, 5):
        state.set("in_ccm", str(NOW))
        for history in histories:
            del history[:]  # its member's controller was restarted
    elif way == 6:
        for history in histories:
            for entry in history.iterfind("lrm_rsc_op[@operation='monitor'][@rc-code='0']"):
                entry.attrib.update({"rc-code": "1", "transition-magic": f"0:1;{entry.get('transition-key')}"})
    elif taken_out:
        resources.append(taken_out.pop())
    else:
        taken_out += resources.findall("primitive[@id='far']")
        resources.remove(taken_out[0])


def follow(seed: int) -> int:
    """Compare the decisions about a cluster while it lives; return how often something was left out."""
    chance = Random(seed)
    document = cluster(chance)
    live, decisions = LiveDocument(Document.from_bytes(document.to_bytes()), as_run=True), IncrementalScheduler()
    taken_out: list[etree._Element] = []
    shorter = 0
    for number in range(STEPS):
        now = NOW + 20 * number
        whole = schedule(unpack(Document.from_bytes(document.to_bytes()), as_run=True), now)
        outcome = decisions.decide(live.state(), now)
        shorter += len(outcome.cluster.by_id) < len(whole.cluster.by_id)
        names = outcome.placements.keys()
        assert told(outcome, names) == told(whole, names), f"seed {seed}, step {number}"
        after = document.copy()
        if whole.graph.synapses and (number < 3 or chance.randrange(4)):
            write_changes(after.root, simulate(whole.cluster, whole.graph).changes)
        else:
            disturb(after, chance, taken_out)
        live.update(patch_to(document, after))
        document = after
    return shorter


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_incremental_run_with_remote_nodes_matches_a_full_run() -> None:
    assert try_seeds(follow, CLUSTERS) > CLUSTERS
