"""`crm cluster backup`, which runs on one node, and `crm cluster restore`, which runs on each node."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

from cib.configuration import cluster_options
from cib.document import Document
from crmsh.levels.framework.command_framework import DRY_RUN_OPTIONS, CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt, require_live_cib, with_confirmation_flags
from crmsh.levels.framework.json_documents import Files
from crmsh.levels.setup import console_service
from crmsh.levels.setup.setup_options import NODE_NAME, converted
from heartbeat.config.ha_cf_values import node_name
from host.backups import creation, restoring, running_node_detection
from host.backups.archive import BackupOrigin
from host.backups.restore_plan import RestorePlan, is_address, plan_restore
from host.joining import corosync_join
from host.joining.bootstrap import RUNS_S_MAX
from host.joining.config_file_transfer import JoinFiles
from host.joining.host_facts import other_software, this_machine
from host.joining.machine_setup import has_cluster, reject_on_remote_node
from host.joining.messages import Finding
from host.joining.setup_steps import finish, refuse_findings, refuse_running, roll_back_interrupted_join
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import chosen_node_name, local_node_name
from manage.actions.procedure import clean_exit_on_signal
from manage.cib_backend import BackendError
from manage.common.tool_error import Failure

_POLL_S = 0.2


@with_confirmation_flags
def backup(session: ShellSession, arguments: list[str]) -> None:
    """Write everything needed to rebuild the cluster to one archive."""
    reject_on_remote_node("backup")
    path, more, is_trial = _parse_arguments(session, arguments, "backup FILE")
    if more:
        raise CommandError(f"backup: unexpected argument '{more[0]}': usage: backup FILE")
    directories = NodeDirectories.from_environment()
    document = _newest_document(session, directories)
    taken = creation.create_backup(document, directories)
    refuse_findings(
        session, list(creation.missing_secrets(document, taken)), "the backup would be incomplete; nothing was written"
    )
    if is_trial:
        tops = {"config": directories.config, "state": directories.state, "machine": Path("/")}
        paths = [str(tops[file.place] / file.name) for file in taken.files]
        session.report(Files(paths), "\n".join(paths))
        return
    creation.write(taken, path, replaces_any=session.force)
    session.info(f"{path} contains the configuration and {len(taken.files)} files, including keys and passwords")
    session.info(
        "store the backup on another machine, readable only by root; it does not contain application settings or data"
    )


def _newest_document(session: ShellSession, directories: NodeDirectories) -> Document:
    try:
        state = session.backend.client().state()
    except BackendError:
        document = creation.stored_document(directories)
        session.warning("the cluster is not running on this node: another node may have a newer configuration")
        return document
    if not (state.dc and state.quorate):
        session.warning("this node has no DC or no quorum: another node may have a newer configuration")
    return Document.from_bytes(session.backend.read(), "the CIB")


@with_confirmation_flags
def restore(session: ShellSession, arguments: list[str]) -> None:
    """Restore this machine from a backup, as the node with the same name."""
    name, words, rest = local_node_name(), iter(arguments), []
    for word in words:
        option, equals, value = word.partition("=")
        if option in NODE_NAME.names:
            name = converted(option, value if equals else next(words, ""), node_name)
        else:
            rest.append(word)
    with chosen_node_name(name):
        _restore(session, rest)


def _restore(session: ShellSession, arguments: list[str]) -> None:
    path, more, is_trial = _parse_arguments(session, arguments, "restore [-y] FILE [OLD=NEW…]")
    moved, saved, here = _parse_address_changes(more), creation.read(path), this_machine()
    node = plan_restore(saved, here, moved, str(path))
    made = time.strftime("%Y-%m-%d %H:%M", time.localtime(saved.origin.made_at))
    session.info(f"{path} was created on {saved.origin.node} at {made}; its nodes are {', '.join(node.nodes)}")
    directories = NodeDirectories.from_environment()
    entrance = JoinFiles(directories)
    if not is_trial:
        roll_back_interrupted_join(session, entrance)
    refuse_running(session)
    nothing = "nothing was restored"
    # The Corosync package starts the daemon with a default configuration that belongs to no cluster.
    others = other_software(but_corosync=node.ring is not None and corosync_join.foreign_conf() is None)
    refuse_findings(
        session,
        [
            *others,
            *node.findings,
            *restoring.missing_packages(saved.origin),
        ],
        nothing,
    )
    heard = _survivors(node, here.name)
    if here.name in heard:
        text = f"another machine named {here.name} is running in this cluster, so its resources would run twice"
        raise CommandError(f"{nothing}: {text}", ("  power that machine off first",), exit_codes.UNSAFE)
    refuse_findings(session, list(_at_old_addresses(node, moved)), nothing)
    if is_trial:
        session.out(f"{here.name} can be restored from this backup; {nothing}")
        return
    can_prompt(session)
    question = "This machine already has cluster files. Move them aside and restore the backup?"
    if has_cluster() and not session.confirm(question):
        raise CommandError("this machine already has cluster files: confirm at the prompt or use -y to move them aside")
    session.info("starting this node")
    with clean_exit_on_signal():
        restoring.restore(node.files, saved.origin, directories, session.info, engine=node.config.engine)
    finish(session, entrance)
    _start_console(session, saved.origin)
    _print_next_steps(session, [name for name in node.nodes if name != here.name], heard, saved.origin)


def _parse_arguments(session: ShellSession, arguments: list[str], usage: str) -> tuple[Path, list[str], bool]:
    """Parse the arguments. Return the backup path, the remaining arguments, and whether this is a dry run."""
    require_live_cib(session)
    words = [word for word in arguments if word not in DRY_RUN_OPTIONS]
    unknown = [word for word in words if word.startswith("-")]
    if unknown or not words:
        raise CommandError(f"{f'unknown option {unknown[0]!r}' if unknown else 'the file is missing'}: usage: {usage}")
    if os.geteuid() != 0 and not os.access(NodeDirectories.from_environment().state, os.W_OK):
        raise CommandError(
            "only root can create or restore a backup, because it contains the cluster's keys",
            rc=exit_codes.NO_PERMISSION,
        )
    return Path(words[0]).expanduser(), words[1:], session.dry_run or len(words) < len(arguments)


def _parse_address_changes(words: list[str]) -> dict[str, str]:
    moved: dict[str, str] = {}
    for word in words:
        old, _, new = word.partition("=")
        if not (is_address(old) and is_address(new)):
            raise CommandError(f"restore: '{word}': expected a node's old and new address, such as 10.0.0.1=10.0.1.1")
        if old in moved or new in moved.values():
            raise CommandError(f"restore: '{word}': each address may be given only once")
        moved[old] = new
    return moved


def _survivors(node: RestorePlan, here: str) -> dict[str, bool]:
    """Return the nodes that are still running, each mapped to whether it has quorum."""
    if node.ring is None:
        return {
            name: beat.quorate
            for name, beat in running_node_detection.listen_for_heartbeats(node.config, node.keys).items()
        }
    return running_node_detection.running_corosync_nodes(
        node.config, {name: its for name, its in node.ring.addresses.items() if name != here}
    )


def _at_old_addresses(node: RestorePlan, moved: Mapping[str, str]) -> Iterator[Finding]:
    for address in running_node_detection.reachable_addresses(
        node.config, (old for old in moved if old not in moved.values())
    ):
        yield Finding(f"a node still runs at the old address {address}", "power it off first")


def _start_console(session: ShellSession, origin: BackupOrigin) -> None:
    try:
        if origin.has_console:
            console_service.enable(session, [])
    except Failure as error:
        session.warning(
            f"the web console was enabled on {origin.node}, but cannot be started on this node: {error.text}"
        )


def _print_next_steps(
    session: ShellSession, others: list[str], heard: Mapping[str, bool], origin: BackupOrigin
) -> None:
    missing = [name for name in others if name not in heard]
    running = [name for name, quorate in heard.items() if quorate]
    if running or not missing:
        _wait_for_dc(session)
    if running:
        session.info(f"this node has joined {', '.join(running)} and uses the running cluster's configuration")
        if not cluster_options(Document.from_bytes(session.backend.read(), "the CIB")).maintenance_mode:
            return
    if missing:
        session.info(f"run the same command on {', '.join(missing)}")
    if origin.tickets:
        session.warning(
            f"tickets were not restored, because another site may hold them by now: {', '.join(origin.tickets)}"
        )
    session.info("the cluster is in maintenance mode: no resource is started and no node is fenced")
    session.info(
        "when all nodes and application data are restored and the old machines are powered off, run: crm "
        "maintenance off"
    )


def _wait_for_dc(session: ShellSession) -> None:
    """Wait for a DC and quorum, so that the next command in a script finds a working cluster."""
    until = time.monotonic() + RUNS_S_MAX
    while time.monotonic() < until:
        try:
            state = session.backend.client().state()
            if state.dc and state.quorate:
                return
        except BackendError:
            pass  # the controller is starting
        time.sleep(_POLL_S)
    raise CommandError(
        f"this node is restored, but has no DC after {RUNS_S_MAX:.0f} s: run 'heartbeat status' for the reason"
    )
