"""The Corosync variant of `crm cluster timing`."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.stack.timing_documents import CorosyncTiming, NodeTimeouts
from heartbeat.config.ha_cf_values import BadValue, duration
from heartbeat.corosync import timeouts
from ipc import exit_codes
from manage.stack.corosync import local_corosync, node_list
from manage.stack.corosync.config_rollout import Rollout
from manage.stack.procedures import failure_detection

TOKEN_MS_LEAST, TOKEN_MS_MOST = 200, 600_000


def timing(session: ShellSession, arguments: list[str]) -> None:
    """Print Corosync's token timeout, or set it on all nodes."""
    match arguments:
        case []:
            _print_timeouts(session, Rollout(session.backend.client()))
        case ["set", word]:
            result = failure_detection.set_token(session, _token(word))
            verb = "would use" if session.dry_run else "now use"
            session.info(f"{', '.join(result.nodes)} {verb} token {result.timeout_ms}ms in corosync.conf")
        case _:
            text = (
                "timing is not measured with the Corosync stack. You can only show or set the token "
                "timeout, as in 'crm cluster timing set 5s'"
            )
            raise CommandError(f"timing: '{' '.join(arguments)}': {text}", rc=exit_codes.USAGE)


def _token(word: str) -> int:
    try:
        token_ms: int = duration(word)
    except BadValue:
        token_ms = 0
    if not TOKEN_MS_LEAST <= token_ms <= TOKEN_MS_MOST:
        expected = f"a time such as 1500ms or 5s, from {TOKEN_MS_LEAST}ms to {TOKEN_MS_MOST // 1000}s"
        raise CommandError(f"timing: '{word}': expected {expected}", rc=exit_codes.USAGE)
    return token_ms


def _print_timeouts(session: ShellSession, rollout: Rollout) -> None:
    nodes, lines = {}, []
    for node, ring in rollout.rings.items():
        deadtime_ms = timeouts.Timeouts(ring.token_ms, ring.consensus_ms).deadtime_ms
        nodes[node] = NodeTimeouts(ring.token_ms, ring.consensus_ms, deadtime_ms)
        lost = f"an unresponsive node is declared lost after {deadtime_ms}ms"
        lines.append(f"{node}: token {ring.token_ms}ms, consensus {ring.consensus_ms}ms: {lost}")
    session.report(CorosyncTiming(nodes), "\n".join(lines))
    with local_corosync.conf_errors_as_failure():
        more_ms = timeouts.coefficient_ms(rollout.root)
        if more_ms and len(node_list.listed(rollout.root)) > 2:
            session.info(f"Corosync adds {more_ms}ms to the configured token timeout for each node beyond two")
    session.info(
        "to change the token timeout, run 'crm cluster timing set TOKEN' with a time such as 5s. Corosync "
        "logs a warning when it pauses for almost that long"
    )
