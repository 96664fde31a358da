"""A controller sends the capabilities and flags without which release 1.2 would treat it as an older release."""

from crmd.peer_messages import DcStatus, JoinAck, JoinRequest, Offer, decode
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import STACK, cib

CAPABILITIES = {
    "left-running", "fencing-checks", "dampening", "files", "node-numbers", "private-attributes", "errands",
    "remote-nodes", "drills", "waiting-values", "service-reloads", "transient-utilization", "claims", "race-rules",
}  # fmt: skip


def test_a_join_reports_all_capabilities(monkeypatch):
    stage = Stage("n1", "n2", cib=cib(*STACK, nodes=("n1", "n2")))
    sent = {}
    transmit = stage.transmit

    def record(sender, to, message):
        content = decode(message.payload)
        sent[type(content)] = content
        transmit(sender, to, message)

    monkeypatch.setattr(stage, "transmit", record)
    stage.boot("n1", "n2")
    stage.run(20)
    stage.install("n1", "n2")
    stage.settle()

    assert set(sent[JoinRequest].knows) == set(sent[DcStatus].all_know) == CAPABILITIES
    assert set(stage.state("n1").all_know) == set(stage.state("n2").all_know) == CAPABILITIES
    assert sent[JoinRequest].fencing is not None
    assert sent[Offer].tells_first
    ack = sent[JoinAck]
    assert (ack.private, ack.remote_nodes, ack.start_states, ack.keeps_attributes) == ((), True, True, True)
