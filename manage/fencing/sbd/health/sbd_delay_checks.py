"""Reports SBD start delays that are too short, and fencing delays that prolong a failover.

Neither endangers data, so both are only warnings.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from cib.configuration import cluster_options, voters
from cib.document import Document
from crmd.client import Client
from ipc.files.optional_files import text_or_empty
from ipc.tool_error import Failure
from manage.common.suggested_fix import advise
from manage.fencing.devices.fencing_timeline import PRIORITY_DELAY, timeline_of
from manage.fencing.sbd.inspection import sbd_delays
from manage.fencing.sbd.inspection.disks_and_daemons import longest_wait
from manage.fencing.sbd.setup.timing import read_layout
from manage.health.findings.health_finding import RISK, UNSEEN, Finding
from manage.installation.system.sbd_unit import START_S_DEFAULT, start_timeout_s
from stonith.sbd import SETTINGS, START_DELAY, TIMING, disks_of, has_automatic_timing, read_settings, start_delay_of
from stonith.timeline import Timeline

_FIX = ("crm cluster health", "sbd", "--fix")
_TOLERATED_DELAY_MS = 15_000


def about_local_delays(document: Document, node: str) -> Iterator[Finding]:
    """Yield the findings for this node. Their text has `{}` in place of the node's name."""
    settings = read_settings(text_or_empty(SETTINGS))
    if not (disks_of(settings) and node in voters(document) and cluster_options(document).stonith_enabled):
        return
    try:
        with Client.connect() as client:
            timeline = timeline_of(document, read_layout(document), longest_wait(client.disks().sbd or {}))
    except Failure as error:
        yield Finding.of(UNSEEN, "fencing.sbd-not-run", "the SBD delays on {} were not checked", error.text)
        return
    yield from about_delays(timeline, voters(document), node, settings)


def about_delays(timeline: Timeline, nodes: Sequence[str], node: str, settings: Mapping[str, str]) -> Iterator[Finding]:
    """Yield the findings for one of `nodes`, given its SBD settings. Their text has `{}` in place of its name."""
    if not timeline.uses_sbd(node):
        return
    if settings.get(TIMING) != "manual":
        yield from _about_fencing_delays(timeline, nodes, node, is_automatic=has_automatic_timing(settings))
    actual_s, needed_s = start_delay_of(settings, timeline.msgwait_s), timeline.last_message_s(node, nodes)
    if not timeline.msgwait_s or actual_s >= needed_s:
        return
    wanted_s = timeline.start_delay_s(nodes)
    instruction = f"Set {START_DELAY}={wanted_s} in {SETTINGS} on every node"
    if start_timeout_s(wanted_s) > START_S_DEFAULT:
        instruction += f", after setting TimeoutStartSec={start_timeout_s(wanted_s)} for sbd.service"
    yield Finding.of(
        RISK,
        "fencing.sbd-start-delay",
        "the SBD start delay on {} is too short",
        f"it is {actual_s} s, so a crashed node that boots within {needed_s - actual_s} s can be reset a second time",
        remedy=advise("Recalculate the delays", *_FIX) if has_automatic_timing(settings) else advise(instruction),
        facts={"start_delay_s": actual_s, "recommended_s": wanted_s},
    )


def _about_fencing_delays(
    timeline: Timeline, nodes: Sequence[str], node: str, *, is_automatic: bool
) -> Iterator[Finding]:
    """Report long random and priority delays. pcmk_delay_base is left out, because no setup tool sets it."""
    ranges = ((each, each.delay_range_ms(node)) for each in timeline.fencing.devices if each.is_sbd)
    random_ms, device = max(((most - least, each) for each, (least, most) in ranges), key=lambda pair: pair[0])
    priority_ms = timeline.priority_delay_ms if timeline.layout.has_fence_race else 0
    # The delays run while the peer waits for its window.
    lease_ms = timeline.lease_wait_ms(node, next((each for each in nodes if each != node), ""))
    delay_s = (random_ms + priority_ms - lease_ms) // 1000
    if random_ms + priority_ms <= _TOLERATED_DELAY_MS or delay_s <= 0:
        return
    if is_automatic and sbd_delays.has_former_default(device.parameters):
        remedy = advise("Shorten the delays", *_FIX)
    elif random_ms >= priority_ms:
        remedy = advise("Remove the random delay", "crm resource param", device.id, "delete", sbd_delays.RANDOM)
    else:
        setting = f"{PRIORITY_DELAY}={sbd_delays.SHORT_PRIORITY_DELAY_S}s"
        remedy = advise("Shorten the priority delay", "crm configure property", setting)
    cause = "only one partition can have quorum, so no delay is needed"
    if timeline.layout.has_fence_race:
        cause = "the fencing lease decides a fence race without them"
    summary = f"fencing delays prolong a failover from {{}} by up to {delay_s} s"
    yield Finding.of(RISK, "fencing.sbd-slow", summary, cause, remedy=remedy, facts={"delay_s": delay_s})
