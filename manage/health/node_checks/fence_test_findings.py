"""Health findings about the last test of the fencing devices. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from manage.common.suggested_fix import advise
from manage.fencing.devices.fence_device_checks import FencingTest
from manage.health.findings.health_finding import RISK, UNSEEN, WELL, Finding
from manage.state.status.stopped_resources import listed
from stonith.unfenceable_nodes import device_troubles

_TEST = advise("Test the devices (this does not fence any node)", "crm cluster fence-test")
_RETEST = advise("Repair or reconfigure the fencing device, then repeat the test", "crm cluster fence-test")


def about_last_test(document: Document, test: FencingTest | None) -> list[Finding]:
    """Report the result of the last fencing test, and the devices that it did not cover."""
    answered = {each.device for answers in test.answers.values() for each in answers} if test is not None else set()
    untested = tuple(each.id for each in devices_of(document, concurrent=True).devices if each.id not in answered)
    found = []
    if test is not None:
        # A device that was added after the test may reach the nodes that the others cannot.
        problems = list(_problems(replace(test, out_of_reach=[]) if untested else test))
        passed = [] if untested else [Finding.of(WELL, "fencing.tested", "the last fencing test passed")]
        found = [replace(each, checked_at=test.checked_at) for each in problems or passed]
    if untested:
        summary = f"there is no current fencing test result for {listed(list(untested))}"
        found.append(Finding.of(UNSEEN, "fencing.not-tested", summary, remedy=_TEST, facts={"devices": untested}))
    return found


def _problems(test: FencingTest) -> Iterator[Finding]:
    for node in test.out_of_reach:
        summary, cause = f"no device can fence {node}", "if the node fails, its services cannot fail over"
        yield Finding.of(RISK, "fencing.unreachable", summary, cause, remedy=_RETEST, node=node)
    for device in test.of_no_use:
        summary = f"fencing device {device} responds but cannot fence any node"
        cause = "pcmk_host_list or pcmk_host_map must name at least one node"
        yield Finding.of(RISK, "fencing.device-unused", summary, cause, remedy=_RETEST, resources=(device,))
    for each in device_troubles(test.answers):
        yield Finding.of(
            RISK, "fencing.device-failed", each.sentence, remedy=_RETEST, resources=(each.device,), node=each.target
        )
    for node, reason in test.unasked.items():
        yield Finding.of(UNSEEN, "fencing.not-run", f"{node} did not report its last fencing test", reason, node=node)
