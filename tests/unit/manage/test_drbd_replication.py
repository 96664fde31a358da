"""Health judges DRBD by the state that DRBD reports, whatever the promotion score is."""

import pytest
from msgspec.structs import replace

from manage.health.node_checks.database_replication import replication_findings
from manage.resources.replication import drbd
from manage.resources.replication.drbd import DrbdQuery, DrbdState, parse_status, query_drbd
from manage.resources.replication.promotable_instances import Instance
from manage.resources.replication.replica_sync_state import Reading, judge_replicas

PRIMARY = Instance(
    resource="data", agent="drbd", node="n1", host="n1", is_promoted=True, attributes={"master-data": "10000"}
)
SECONDARY = replace(PRIMARY, node="n2", host="n2", is_promoted=False)
DRBD_8 = """\
exists resource name:r role:Secondary suspended:no write-ordering:flush
exists connection name:r conn-name:peer connection:Connected role:Primary congested:no
exists device name:r volume:0 minor:0 disk:UpToDate size:1000 read:0 written:0 blocked:no
exists peer-device name:r conn-name:peer volume:0 replication:Established peer-disk:UpToDate out-of-sync:0
exists -
"""
DRBD_9 = DRBD_8.replace("conn-name:peer", "peer-node-id:0 conn-name:n1") + (
    "exists connection name:r peer-node-id:2 conn-name:n3 connection:Connecting role:Unknown\n"
    "exists peer-device name:r peer-node-id:2 conn-name:n3 volume:0 replication:Off out-of-sync:500\n"
)
WELL = replace(parse_status(DRBD_8), role="Primary")


def finding(secondary: DrbdState, primary: DrbdState = WELL) -> str:
    readings = [Reading("data", "n1", "n1", primary), Reading("data", "n2", "n2", secondary)]
    (found,) = replication_findings(judge_replicas([PRIMARY, SECONDARY], readings))
    return f"{found.code}: {found.summary}: {found.cause}"


@pytest.mark.parametrize("status", [DRBD_8, DRBD_9], ids=["8.4", "9"])
@pytest.mark.parametrize(
    ("changes", "code", "cause"),
    [
        ({}, "ok", ""),
        ({"Connected": "Connecting"}, "broken", "the connection is Connecting"),
        ({" disk:UpToDate": " disk:Diskless"}, "broken", "the disk is Diskless"),
        (
            {" disk:UpToDate": " disk:Inconsistent", "Established": "SyncTarget", "sync:0": "sync:750"},
            "behind",
            "25% is in sync (SyncTarget)",
        ),
        ({"exists": ""}, "not-run", "the resource is down"),
    ],
)
def test_the_state_of_the_secondary(status, changes, code, cause):
    for old, new in changes.items():
        status = status.replace(old, new)
    found = finding(parse_status(status))
    assert found.startswith(f"replication.{code}:")
    assert cause in found


def test_the_state_of_the_primary():
    secondary = parse_status(DRBD_8)
    assert "rejects writes" in finding(secondary, replace(WELL, is_suspended=True))
    assert "no current copy" in finding(secondary, replace(WELL, disk="Diskless"))
    assert "split brain" in finding(replace(secondary, connection="Connecting"), replace(WELL, has_split_brain=True))


def test_only_the_last_handshake_shows_a_split_brain(monkeypatch, tmp_path):
    handshake = "block drbd0: drbd_sync_handshake:\n"
    split = f"{handshake}block drbd0: Split-Brain detected but unresolved, dropping connection!\n"
    outputs = {"events2": DRBD_8.replace("Connected", "StandAlone"), "show": "protocol\tA;"}
    monkeypatch.setattr(drbd, "_MODULE", tmp_path)
    monkeypatch.setattr(drbd, "_output", lambda *words, **_: outputs[words[:2][-1]])
    for outputs["dmesg"], expected in ((split, True), (split + handshake, False), (split.replace("d0", "d01"), False)):
        state = query_drbd(DrbdQuery("r"))
        assert (state.has_split_brain, state.is_asynchronous) == (expected, True)
