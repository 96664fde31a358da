"""Crashes and network partitions of two nodes with the real sbd and the settings of `crm cluster init -s`."""

import json
import re
from collections.abc import Iterator

import pytest

from tests.drivers.testbed.sbd_pair import DISK, NODES, SbdPair, sbd_pair, unavailable

WATCHES = (
    "stonith/timeline.py",
    "manage/fencing/sbd/inspection/sbd_delays.py",
    "manage/fencing/sbd/health/sbd_delay_checks.py",
)
pytestmark = pytest.mark.lab


@pytest.fixture
def pair() -> Iterator[SbdPair]:
    if reason := unavailable():
        pytest.skip(reason)
    with sbd_pair(deadtime_s=8) as made:
        yield made


@pytest.mark.both_engines
@pytest.mark.long(seconds=180, watches=WATCHES)
def test_crash_causes_no_reset_and_a_partition_causes_one(pair: SbdPair) -> None:
    crashed = pair.starts()[-1].node
    (survivor,) = set(NODES) - {crashed}
    estimate_s = pair.estimate_s(crashed)
    assert estimate_s >= 8 + 15 + 30
    assert estimate_s - 5 <= pair.crash(crashed) <= estimate_s + 15
    pair.settle()
    assert (pair.resets, pair.starts()[-1].node) == ([], survivor)

    pair.flush_s = 14  # The loser outlives its message, almost until its watchdog would expire.
    pair.boot_s = None
    pair.lab.cut(*NODES)
    log = pair.nodes[survivor].file("/var/log/ha-log")
    pair.wait("the race is over", lambda: survivor in pair.resets or log.read_text().count("fence.done") == 2)
    assert pair.resets == [crashed]
    assert f"{survivor}\tclear" in pair.run(f"sbd -d {DISK} list", survivor)
    assert len(pair.starts()) == 2


@pytest.mark.long(seconds=50, watches=WATCHES)
def test_health_warns_about_the_delays_of_version_1_and_its_advice_removes_them(pair: SbdPair) -> None:
    def findings() -> dict[str, dict]:
        found = json.loads(pair.run("crm cluster health --json"))["findings"]
        return {each["code"]: each for each in found if each["code"].startswith("fencing.sbd")}

    pair.run("crm resource param fencing-sbd set pcmk_delay_max 30s; crm configure property priority-fencing-delay=60s")
    pair.settle()
    found = findings()
    assert set(found) == {"fencing.sbd-ok", "fencing.sbd-single-disk", "fencing.sbd-slow", "fencing.sbd-start-delay"}
    assert re.search("by up to 7[34] s", pair.run("crm cluster health sbd"))
    remedy = found["fencing.sbd-slow"]["remedy"]
    pair.run(" ".join([remedy["action"], *remedy["arguments"]]))
    pair.settle()
    assert set(findings()) == {"fencing.sbd-ok", "fencing.sbd-single-disk"}
