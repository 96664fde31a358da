"""`crm cluster fence-test`: check that every node can be fenced, by querying devices or by rebooting a node."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from msgspec.structs import replace

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.confirmations import can_prompt
from ipc.text.control_characters import join_lines
from ipc.text.formatting import align_columns
from manage.drill.failover_forecast import Fate
from manage.drill.fencing_reset import Measurement, plan_reset, require_safe, reset_node
from manage.fencing.devices.fence_device_checks import FencingTest, check_all_devices, known_node, slow_device_warnings
from manage.health.checks_on_nodes import misdirected_bmcs

_HEAD = ("device", "tested from", "target", "result", "time")


def fence_test(session: ShellSession, arguments: list[str]) -> None:
    """Query all fence devices from all members. With `--reset NODE`, also reboot that node if it is safe."""
    nodes = parse_options("fence-test [--reset NODE]", arguments).all("--reset")
    if len(nodes) > 1:
        raise CommandError("fence-test: --reset may be given only once")
    target = known_node(session.backend, nodes[0]) if nodes else ""
    found = check_all_devices(session.backend, lambda member: session.info(f"querying the fence devices from {member}"))
    session.report(found, join_lines(table(found)))
    for sentence in (*found.consequences, *slow_device_warnings(found, session.backend.parsed()), *found.unverified):
        session.warning(sentence)
    if target:
        _reset(session, target, found)
    elif found.unknown and replace(found, unknown=[]).is_good:
        raise CommandError(f"fencing could not be checked for {', '.join(found.unknown)}")
    elif not found.answers and found.unasked:
        raise CommandError("fencing could not be checked, because no node ran the test")
    elif not found.is_good:
        raise CommandError("fencing does not work as configured")


def table(found: FencingTest) -> list[str]:
    """Format the test results as table rows."""
    rows = [_HEAD]
    for member, told in found.answers.items():
        for each in told:
            answer = each.text if each.ok else f"FAILED: {each.text}"
            rows.append((each.device, member, each.target or "(device)", answer, f"{each.took_ms / 1000:.1f}s"))
    for node, watchdog in found.watchdogs.items():
        answer = {True: watchdog.text, False: "FAILED", None: f"not checked: {watchdog.text}"}[watchdog.ok]
        rows.append(("watchdog", node, node, answer, "-"))
    return align_columns(rows)


def _reset(session: ShellSession, target: str, found: FencingTest) -> None:
    plan = plan_reset(session.backend, target, found)
    wrong = (each.text for each in misdirected_bmcs(session.backend, session.backend.parsed()) if each.node == target)
    plan = replace(plan, objections=(*wrong, *plan.objections))
    steps = [f"  {_step(each)}" for each in plan.fates] or ["  move nothing"]
    session.out(join_lines([f"when {target} is reset, the cluster will", *steps]))
    require_safe(session, plan)
    if not _is_confirmed(session, target):
        raise CommandError(f"{target} was not reset: type its full name at the prompt, or use -y")
    result = reset_node(session, target, found)
    session.out(f"{result.outcome}, in {result.fencing_s:.1f}s")
    if down := [each.service for each in plan.fates if not each.after]:
        session.warning(f"not expected to recover without {target}: {', '.join(down)}")
    else:
        session.out("the cluster has recovered the node's resources")
    if result.measurement is not None:
        session.out(join_lines(describe_measurement(target, result.measurement)))


def describe_measurement(target: str, measured: Measurement) -> Iterator[str]:
    """Yield the measured power-off times of a node, and their effect on the failover of its peer."""
    peer = measured.peer
    for device, took_ms in measured.power_off_ms.items():
        yield f"measured: {device} switches {target} off within {took_ms / 1000:.1f} s"
    condition = f" and {measured.arbiter} is unavailable" if measured.arbiter else ""
    yield (
        f"if {peer} hangs while it is the active node{condition}, {target} fences it after about "
        f"{measured.wait_ms / 1000:.0f} s ({measured.unmeasured_wait_ms / 1000:.0f} s without a measurement)"
    )
    if not measured.is_peer_measured:
        command = f"crm cluster fence-test --reset {shlex.quote(peer)}"
        yield f"to measure the fence device of {peer} too, run on {target}: {command}"


def _step(fate: Fate) -> str:
    before, after = ", ".join(fate.before), ", ".join(fate.hosts.get(each, each) for each in fate.after)
    if not after:
        return f"lose {fate.service} on {before}"
    return f"restart {fate.service} on {after}" if before == after else f"move {fate.service} from {before} to {after}"


def _is_confirmed(session: ShellSession, target: str) -> bool:
    """Return whether the user confirms the reset, by typing the node name or with -y or -F."""
    if session.force or session.agree:
        return True
    if session.decline or not can_prompt(session) or not session.interactive:
        return False
    assert session.ask is not None
    return session.ask("Type the name of the node to reset it: ").strip() == target
