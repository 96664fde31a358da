"""The fencing records that clients receive."""

import msgspec

from crmd.messages import FenceRecord
from stonith import messages as fencers


def test_record_keeps_the_released_field_order_and_omits_key_and_incarnation() -> None:
    kept = fencers.FenceRecord(
        "k", "n2", "off", fencers.FencingState.FAILED, "n1", "crmd", "n3", "ipmi", 90, 95, "no answer", 4, "it is lost"
    )  # fmt: skip
    assert msgspec.msgpack.encode(FenceRecord.of(kept)) == msgspec.msgpack.encode({
        "target": "n2", "action": "off", "state": "failed", "origin": "n1", "executed_by": "n3", "device": "ipmi",
        "client": "crmd", "completed_at": 95, "reason": "no answer", "asked_at": 90, "why": "it is lost",
        "cancelled": False,
    })  # fmt: skip
