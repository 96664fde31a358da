"""The Corosync variants of `crm cluster address` and `crm cluster timing`."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.stack.timing_documents import CorosyncTiming, NodeTimeouts
from heartbeat.config.corosync_conf import BadConf
from heartbeat.config.ha_cf import read_ha_cf
from heartbeat.config.ha_cf_values import BadValue, duration
from heartbeat.corosync import service_control, timeouts
from host.corosync import local_corosync, node_list
from host.corosync.config_rollout import Rollout
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.cib_backend import BackendError

TOKEN_MS_LEAST, TOKEN_MS_MOST = 200, 600_000


def address(session: ShellSession, old: str, new: str) -> None:
    """Replace a node address in corosync.conf on all members, or only locally if this node is stopped."""
    root = local_corosync.read_root()
    with local_corosync.conf_errors_as_failure():
        holder = node_list.holder_of(root, old)
        if holder is None:
            raise BadConf(f"no node has the address {old}")
        name, link = holder[0].name, holder[1]
        own = node_list.with_next_version(node_list.with_address(local_corosync.read_text(), name, link, new))
    try:
        client = session.backend.client()
    except BackendError:
        if service_control.is_running():
            raise CommandError(
                "Corosync is running on this node without Pacekeeper: run 'crm cluster stop' first"
            ) from None
        if not session.dry_run:
            local_corosync.write_text(own)
            session.info(
                f"this node now uses {new} instead of {old}; run the same command on a member to update the other nodes"
            )
        return
    rollout = Rollout(client, force=session.force)
    rollout.move(name, {link: new}, trial=session.dry_run)
    if not session.dry_run:
        session.info(f"all members now use {new} instead of {old}")
        for each in rollout.off:
            session.warning(f"{each} is offline: run the same command on it before you start it")


def timing(session: ShellSession, arguments: list[str]) -> None:
    """Print Corosync's token timeout, or set it on all nodes."""
    match arguments:
        case []:
            _print_timeouts(session, Rollout(session.backend.client()))
        case ["set", word]:
            _set_token(session, _token(word))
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


def _set_token(session: ShellSession, token_ms: int) -> None:
    rollout = Rollout(session.backend.client(), force=session.force)
    if rollout.off:
        text = f"timing: offline nodes ({', '.join(rollout.off)}) would rejoin with a different token timeout"
        raise CommandError(
            text, ("start all nodes first, or remove those that no longer exist",), rc=exit_codes.UNAVAILABLE
        )
    config = read_ha_cf(NodeDirectories.from_environment().config / "ha.cf", local_node_name()).config
    if config is not None and config.watchdog and (old := rollout.with_fixed_watchdog):
        text = (
            f"timing: the Pacekeeper version on {', '.join(old)} or on the DC is too old to change the watchdog timeout"
        )
        raise CommandError(text, ("  Upgrade all nodes first.",))
    rollout.change(lambda text: timeouts.with_token(text, token_ms), trial=session.dry_run)
    verb = "would use" if session.dry_run else "now use"
    session.info(f"{', '.join(rollout.rings)} {verb} token {token_ms}ms in corosync.conf")
