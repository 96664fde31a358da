"""The SBD findings of the health assessment. `crm cluster health sbd` and `crm sbd status` show them too."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from cib.configuration import cluster_options, fencing_devices, voters
from cib.document import Document
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.suggested_fix import advise
from manage.configuration.checks.fencing_check import watchdog_nodes
from manage.fencing.devices.fencing_timeline import timeline_of
from manage.fencing.sbd.health.sbd_delay_checks import about_delays
from manage.fencing.sbd.inspection import sbd_checks
from manage.fencing.sbd.inspection.disks_and_daemons import SbdDaemon, longest_wait
from manage.fencing.sbd.inspection.sbd_checks import FIX, about_reliability, about_storage_outages, headers_of
from manage.fencing.sbd.inspection.sbd_inspection import SbdNode, enabled_devices, inspect_members
from manage.fencing.sbd.inspection.watchdog_fencing import WATCHDOG_NEEDS_THREE, check_fencing_watchdogs
from manage.fencing.sbd.setup import changes, diskless, timing
from manage.health.findings.health_finding import RISK, UNSEEN, WELL, WRONG, Finding
from stonith.sbd import AGENT, SETTINGS, SHARED, START_DELAY, has_automatic_timing, start_delay_of

_DELAYS_NOT_RUN = "fencing.sbd-delays-not-run"
ADVISORY = (
    sbd_checks.TIGHT_TIMEOUT, sbd_checks.UNLISTED, _DELAYS_NOT_RUN,
    "fencing.sbd-slow", "fencing.sbd-start-delay", sbd_checks.SINGLE_DISK, sbd_checks.MULTIPATH,
)  # fmt: skip
"""The findings that do not fail `crm cluster health sbd`."""
_DISABLED = Finding.of(
    RISK, "fencing.disabled", "fencing is disabled",
    remedy=advise("Enable fencing", "crm configure property", "fencing-enabled=true"),
)  # fmt: skip


def with_sbd_findings(backend: Backend, others: list[Finding]) -> list[Finding]:
    """Add the members' SBD findings to `others`. A passed fencing test is dropped if SBD is not known to work."""
    document = backend.parsed()
    if not (enabled_devices(document) or any(each.type == AGENT for each in fencing_devices(document))):
        return others
    nodes = inspect_members(document, backend.client().state().members)
    findings = list(about_sbd(document, nodes))
    if any(each.level in (WRONG, UNSEEN) for each in findings):
        others = [each for each in others if each.code != "fencing.tested"]
    findings = findings or [Finding.of(WELL, "fencing.sbd-ok", "sbd watches the fencing disks")]
    return [*others, *findings, *about_storage_outages(nodes)]


def about_sbd(document: Document, nodes: Sequence[SbdNode]) -> Iterator[Finding]:
    """Yield the findings about the SBD disks, settings and fence devices."""
    yield from about_reliability(document, nodes)
    for each in nodes:
        name = each.daemon.node
        if each.daemon.problem:
            summary = f"SBD on {name} could not be checked"
            yield Finding.of(UNSEEN, "fencing.sbd-not-run", summary, each.daemon.problem, node=name)
        if unreadable := [disk for disk, header in each.headers.items() if not header]:
            summary = f"{name} cannot read an SBD header from {', '.join(unreadable)}"
            remedy = advise("Check the node's access to the disk")
            yield Finding.of(RISK, "fencing.sbd-unreadable", summary, remedy=remedy, node=name)
    daemons = [each.daemon for each in nodes if not each.daemon.problem]
    for name in (*SHARED, START_DELAY):
        if len({each.settings.get(name, "") for each in daemons}) > 1:
            values = ", ".join(f"'{each.settings.get(name, '')}' on {each.node}" for each in daemons)
            summary, remedy = f"{name} differs between the nodes ({values})", advise(f"Correct {SETTINGS}")
            yield Finding.of(RISK, "fencing.sbd-settings-differ", summary, remedy=remedy, facts={"id": name})
    if not enabled_devices(document):
        is_paused = bool(changes.paused_devices(document.root))
        cause = "an SBD change has not finished" if is_paused else ""
        remedy = FIX if is_paused else advise("Show the next step", "crm sbd status")
        yield Finding.of(RISK, "fencing.sbd-disabled", "no SBD fence device is enabled", cause, remedy=remedy)
    elif any(has_automatic_timing(each.settings) for each in daemons):
        yield from _about_automatic_timing(document, daemons, longest_wait(headers_of(nodes)))


def _about_automatic_timing(document: Document, daemons: list[SbdDaemon], msgwait_s: int) -> Iterator[Finding]:
    """Report the automatic settings that do not even allow for msgwait."""
    try:
        timeline = timeline_of(document, timing.read_layout(document), msgwait_s)
    except Failure as error:
        yield Finding.of(UNSEEN, "fencing.sbd-not-run", "the automatic SBD timing was not checked", error.text)
        return
    wanted = {}
    if msgwait_s and timeline.timeout_ms < 1000 * timeline.shortest_sbd_timeout_s:
        wanted["fencing-timeout"] = f"{timeline.sbd_timeout_s}s"
    if short := [each.node for each in daemons if start_delay_of(each.settings, msgwait_s) < msgwait_s]:
        wanted[f"{START_DELAY} on {', '.join(short)}"] = str(timeline.start_delay_s(voters(document)))
    for name, value in wanted.items():
        yield Finding.of(RISK, "fencing.sbd-timing", f"{name} should be set to {value}", remedy=FIX, facts={"id": name})


def sbd_subset(document: Document, nodes: Sequence[SbdNode]) -> Iterator[Finding]:
    """Yield `about_sbd`, and the findings of other checks that concern SBD."""
    yield from about_sbd(document, nodes)
    yield from about_storage_outages(nodes)
    if not cluster_options(document).stonith_enabled:
        yield _DISABLED
    try:
        timeline = timeline_of(document, timing.read_layout(document), longest_wait(headers_of(nodes)))
    except Failure as error:
        yield Finding.of(UNSEEN, _DELAYS_NOT_RUN, "the SBD delays were not checked", error.text)
        return
    merged: dict[str, tuple[Finding, list[str]]] = {}
    for daemon in (each.daemon for each in nodes if not each.daemon.problem):
        for finding in about_delays(timeline, voters(document), daemon.node, daemon.settings):
            merged.setdefault(finding.text, (finding, []))[1].append(daemon.node)
    for finding, names in merged.values():
        yield replace(finding, text=finding.text.replace("{}", ", ".join(names), 1))


def watchdog_subset(backend: Backend, nodes: Sequence[str]) -> Iterator[Finding]:
    """Yield the reasons why watchdog fencing does not work, for a user who expects it to."""
    document, code = backend.parsed(), "fencing.watchdog-unused"
    options = cluster_options(document)
    if not any(diskless.configured_watchdogs(nodes).values()):
        yield Finding.of(RISK, code, "neither SBD nor a watchdog is configured: see 'crm help manual sbd'")
    elif not options.stonith_enabled:
        yield _DISABLED
    elif not options.watchdog_timeout_ms:
        summary = f"{diskless.PROPERTY} is not set, so the watchdogs are not used for fencing"
        yield Finding.of(RISK, code, summary, remedy=FIX)
    elif not watchdog_nodes(document):
        yield Finding.of(RISK, code, WATCHDOG_NEEDS_THREE)
    else:
        yield from check_fencing_watchdogs(document, backend.client().change_files(None, trial=True).members)
