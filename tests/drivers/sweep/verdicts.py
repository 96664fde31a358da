"""Runs a waiting command, and checks its preview and its exit code against the real state of the services.

The checks use only the simulated agents' instances. They share no code with the commands' own verdict.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from tempfile import NamedTemporaryFile
from typing import Any

from cib.tree.xml import to_line
from tests.drivers.sweep.case import Case
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.setups import APP, PARENT, REMOTE, TAIL, VM, subject_of


class Reality:
    """A snapshot of the services that really run."""

    def __init__(self, case: Case) -> None:
        site = case.site
        instances = [each for each in site.services.instances if not each.service.startswith(PARENT)]
        is_promotable = case.setup.is_promotable and case.top == PARENT
        role = "promoted" if is_promotable and not site.select("resources//nvpair[@value='Unpromoted']") else "started"
        self.members = {APP, TAIL} if site.select(f"resources//group/primitive[@id='{TAIL}']") else {APP}
        """The subjects inside the tested resource's outermost parent."""
        self.instances = instances
        self.active = {(each.subject, each.node) for each in instances}
        self.promoted = {each.node for each in instances if each.state == "promoted"}
        self.serving = {(e.subject, e.node) for e in instances if e.state == (role if e.subject == APP else "started")}
        self.served = {subject for subject, _ in self.serving}
        self.homes = {node for _, node in self.serving if all((each, node) in self.serving for each in self.members)}
        """The nodes on which the whole tested resource runs in its role."""
        self.hosts = {node for subject, node in self.active if subject in self.members}
        self.constraints = {to_line(each) for each in site.select("constraints/*")}
        self._text = str(instances)

    def __str__(self) -> str:
        return self._text


Expectation = Callable[[Case, Reality, Reality], bool]
"""Returns whether a command had its effect, given the snapshots before and after it."""


def nothing_lost(_case: Case, before: Reality, after: Reality) -> bool:
    return before.served <= after.served


def is_resumed(case: Case, before: Reality, after: Reality) -> bool:
    """A stop or standby that was requested during maintenance now takes effect."""
    return bool(case.oracle.requests) or nothing_lost(case, before, after)


def runs(case: Case, before: Reality, after: Reality) -> bool:
    return bool(after.homes) and nothing_lost(case, before, after)


def runs_as_before(case: Case, before: Reality, after: Reality) -> bool:
    return runs(case, before, after) and len(after.hosts) >= len(before.hosts)


def is_restarted(case: Case, before: Reality, after: Reality) -> bool:
    """A service that kept running, for example on a deleted node, was not restarted."""
    earlier = (each for each in before.instances if each.subject in before.members and each.node in before.homes)
    return runs_as_before(case, before, after) and not any(old is new for old in earlier for new in after.instances)


def runs_on_spare(case: Case, before: Reality, after: Reality) -> bool:
    return runs_as_before(case, before, after) and case.spare in after.homes


def runs_elsewhere(case: Case, before: Reality, after: Reality) -> bool:
    return runs_as_before(case, before, after) and not before.homes & after.hosts


def is_stopped(_case: Case, _before: Reality, after: Reality) -> bool:
    return not after.hosts


def is_demoted(_case: Case, _before: Reality, after: Reality) -> bool:
    return not after.promoted


def has_left_host(case: Case, before: Reality, after: Reality) -> bool:
    """The service may stay down only if no node remains for it. Failing starts do not excuse that."""
    site = case.site
    standby = {each.get("uname") for each in site.select("nodes/node/*/nvpair[@name='standby'][@value='on']/../..")}
    can_stay_up = site.has_quorum() and {each.name for each in site.reachable_members()} - standby - {case.host}
    is_free = (
        not site.select("constraints/rsc_location[@id='pin']") and not site.select("constraints/*[@node][@role]")[1:]
    )
    return case.host not in after.hosts and (nothing_lost(case, before, after) or not (can_stay_up and is_free))


def host_is_empty(case: Case, before: Reality, after: Reality) -> bool:
    return has_left_host(case, before, after) and not case.site.services.on(case.host)


@dataclass(frozen=True)
class Waiting:
    """The action of a step that runs a waiting command."""

    line: str
    expects: Expectation
    preview: str = "--dry-run"
    """The option that previews the command, if any."""
    edit: Callable[[Case, str], str] | None = None
    """Turns the exported configuration into the file that the command reads."""
    is_atomic: bool = False
    """Whether a failure must leave the constraints as they were."""

    def __call__(self, case: Case) -> bool:
        """Run the command, and return whether it succeeded or changed anything."""
        if self.edit is None:
            return self._run(case, case.expand(self.line))
        if not case.admin.crm("configure show"):
            return False
        with NamedTemporaryFile("w", encoding="utf-8") as file:
            file.write(self.edit(case, case.admin.output))
            file.flush()
            return self._run(case, f"{case.expand(self.line)} {file.name}")

    def _run(self, case: Case, line: str) -> bool:
        site, oracle, console = case.site, case.oracle, case.site.console()
        assert console is not None
        was_idle, epoch = site.is_idle() and _is_observable(case), console.version()[:2]
        is_predictable = was_idle and not _is_reconnecting(case)
        preview = case.admin.preview(line, self.preview) if self.preview and is_predictable else None
        before, failures = Reality(case), oracle.failed_operations
        oracle.interrupted.clear()
        succeeded = case.admin.crm(line, wait=not self.is_atomic)  # A move waits by itself.
        after, is_changed = Reality(case), console.version()[:2] != epoch
        if not _is_observable(case):
            return succeeded or is_changed
        if not was_idle:
            before.served, before.hosts, before.homes = set(), set(), set()  # Earlier requests were still in progress.
        is_reached = self.expects(case, before, after)
        is_smooth = was_idle and site.is_idle() and oracle.failed_operations == failures
        if succeeded and not is_reached:
            oracle.report(Harm.WRONG_EXIT_CODE, f"'{self.line}' succeeded with {after}")
        # With earlier faults, a command may fail because another instance or service is still down.
        is_healthy = not oracle.has_faults and (self.edit is None or bool(after.homes))
        # The cluster cannot confirm a service that a stopped node has left running.
        is_healthy &= all(site.is_reachable(site.machines[node]) for node in after.hosts)
        if not succeeded and is_reached and is_changed and is_smooth and is_healthy:
            oracle.report(Harm.WRONG_EXIT_CODE, f"'{self.line}' failed with {after}")
        if not succeeded and self.is_atomic and site.is_idle() and after.constraints != before.constraints:
            oracle.report(Harm.LEFTOVER, f"'{self.line}' failed and left {after.constraints ^ before.constraints}")
        if preview is not None and is_smooth:
            self._check_preview(case, preview, before.served - after.served, succeeded=succeeded, is_changed=is_changed)
        return succeeded or is_changed

    def _check_preview(
        self, case: Case, preview: dict[str, Any], lost: set[str], *, succeeded: bool, is_changed: bool
    ) -> None:
        actions = [each for each in preview.get("dry_run", preview).get("actions", ()) if each["interrupts"]]
        predicted = {subject for each in actions for subject in _subjects(each["action"], each["subject"])}
        real, problem = case.oracle.interrupted, ""
        if not preview["ok"]:
            problem = "rejected a command that ran" if succeeded or is_changed else ""
        elif real - predicted or (predicted - real and all(each["action"] != "fence" for each in actions)):
            problem = f"listed interruptions of {sorted(predicted)} instead of {sorted(real)}"
        elif self.is_atomic and not succeeded:
            problem = "accepted a command that could not work"
        elif "down" in preview and (unlisted := lost - {subject_of(each["resource"]) for each in preview["down"]}):
            problem = f"did not list {sorted(unlisted)} as down"
        if problem:
            case.oracle.report(Harm.WRONG_PREVIEW, f"the preview of '{self.line}' {problem}")


def _subjects(action: str, name: str) -> set[str]:
    """Return what a planned action interrupts, in the terms of `Oracle.interrupted`."""
    if action == "fence":
        return {name, VM} if name == REMOTE else {name}
    return set() if name in ("fence", REMOTE) else {subject_of(name.partition(":")[0])}


def _is_reconnecting(case: Case) -> bool:
    """Return whether the CIB shows an unreachable remote node as online. No preview can know if it returns in time."""
    remote = case.site.machines.get(REMOTE)
    states = case.site.select(f"../status/node_state[@uname='{REMOTE}'][@in_ccm]")
    is_online = any(each.get("in_ccm") not in ("false", "0") for each in states)
    return remote is not None and is_online and not case.site.is_reachable(remote)


def _is_observable(case: Case) -> bool:
    """Return whether the cluster can know the real state: nothing has changed where no monitor could report it."""
    site = case.site
    return site.console() is not None and not case.oracle.has_hidden_changes
