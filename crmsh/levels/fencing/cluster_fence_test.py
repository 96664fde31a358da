"""`crm cluster fence-test`: check that every node can be fenced, by querying devices or by rebooting a node."""

from __future__ import annotations

import time

from msgspec.structs import replace

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.framework.confirmations import can_prompt
from manage.actions.edit_configuration import ActionError
from manage.actions.fence_device_checks import FencingTest, check_all_devices, known_node, slow_device_warnings
from manage.actions.fence_node import fence_now
from manage.cib_backend import own_name
from manage.simulation.node_loss import loss_of
from stonith.device import is_same_node

_HEAD = ("device", "tested from", "target", "result", "time")
_RESET = "--reset"


def fence_test(session: ShellSession, arguments: list[str]) -> None:
    """Query all fence devices from all members. With `--reset NODE`, also reboot that node if it is safe."""
    if arguments and (len(arguments) != 2 or arguments[0] != _RESET):
        raise CommandError(f"expected no arguments, or {_RESET} NODE with the full node name")
    target = known_node(session.backend, arguments[1]) if arguments else ""
    found = check_all_devices(session.backend, lambda member: session.info(f"querying the fence devices from {member}"))
    session.report(found, "\n".join(table(found)))
    for sentence in (*found.consequences, *slow_device_warnings(found, session.backend.parsed()), *_unverified(found)):
        session.warning(sentence)
    if target:
        _reset(session, target, found)
    elif found.unknown and replace(found, unknown=[]).is_good:
        raise CommandError(f"fencing could not be checked for {', '.join(found.unknown)}")
    elif not found.is_good:
        raise CommandError("fencing does not work as configured")


def table(found: FencingTest) -> list[str]:
    """Format the test results as table rows."""
    rows = [_HEAD]
    for member, told in found.answers.items():
        for each in told:
            answer = each.text if each.ok else f"FAILED: {each.text}"
            rows.append((each.device, member, each.target or "itself", answer, f"{each.took_ms / 1000:.1f}s"))
    for node, watchdog in found.watchdogs.items():
        answer = {True: watchdog.text, False: "FAILED", None: f"not checked: {watchdog.text}"}[watchdog.ok]
        rows.append(("watchdog", node, node, answer, "-"))
    widths = [max(len(row[column]) for row in rows) for column in range(len(_HEAD))]
    return ["  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in rows]


def _unverified(found: FencingTest) -> list[str]:
    """Return warnings about everything that the test could not verify."""
    told = [f"no device was tested from {member}: {reason}" for member, reason in found.unasked.items()]
    if len(found.answers) == 1:
        (member,) = found.answers
        told.append(
            f"cannot verify that {member} can be fenced: it was the only node that ran the test, and a node "
            "does not fence itself"
        )
    return told + [f"{device} is stopped, so it is not used for fencing" for device in found.stopped]


def _reset(session: ShellSession, target: str, found: FencingTest) -> None:
    """Test fencing by rebooting `target`.

    Refuse if the reboot would cause more disruption than a failover of that node's resources.
    """
    loss = loss_of(session.backend.read(), target)
    against = list(loss.unwanted)
    if target == own_name(session.backend):
        against.insert(0, "you are running this command on the node to be reset, so you would not see the result")
    if target in found.out_of_reach or not _is_reached(found, target):
        against.insert(0, f"no fence device responded for {target}")
    session.out(
        "\n".join(
            [f"when {target} is reset, the cluster will", *(f"  {each}" for each in loss.plans or ["move nothing"])]
        )
    )
    if against and not session.force:
        text = f"{target} was not reset because that is not safe (-F resets it anyway)"
        raise CommandError(text, tuple(f"  {each}" for each in against))
    if not _is_confirmed(session, target):
        raise CommandError(f"{target} was not reset: type its full name at the prompt, or use -y")
    begun = time.monotonic()
    outcome = _fence(session, target)
    session.out(f"{outcome}, in {time.monotonic() - begun:.1f}s")
    wait_until_idle(session)
    session.out("the cluster has recovered the node's resources")


def _fence(session: ShellSession, target: str) -> str:
    """Fence a node and return a description of the result. Raise CommandError on failure."""
    try:
        return fence_now(session.backend, target, lambda: wait_until_idle(session))
    except ActionError as error:
        raise CommandError(error.text, error.details, error.rc) from error


def _is_reached(found: FencingTest, target: str) -> bool:
    return any(each.ok and is_same_node(each.target, target) for told in found.answers.values() for each in told)


def _is_confirmed(session: ShellSession, target: str) -> bool:
    """Return whether the user confirms the reset, by typing the node name or with -y or -F."""
    if session.force or session.agree:
        return True
    if session.decline or not can_prompt(session) or not session.interactive:
        return False
    assert session.ask is not None
    return session.ask("Type the name of the node to reset it: ").strip() == target
