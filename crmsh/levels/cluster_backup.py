"""`crm cluster backup`, which runs on one node, and `crm cluster restore`, which runs on each node."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

from cib.configuration import cluster_options
from cib.document import Document
from crmsh.levels import console_service
from crmsh.levels.cluster_join import (
    clear_up,
    ending_in_order,
    finish,
    has_cluster,
    refuse_findings,
    refuse_running,
)
from crmsh.levels.cluster_remote_nodes import refuse_here
from crmsh.levels.confirmations import has_person, refuse_file, with_answers
from crmsh.levels.framework import TRY_OUT, CommandError, ShellSession
from host.backups import restoring, survivors, taking
from host.backups.archive import BackupOrigin
from host.backups.fitting import Fitted, fitted, is_address
from host.joining import on_corosync
from host.joining.first_start import RUNS_S_MAX
from host.joining.machine import other_software, this_machine
from host.joining.messages import Finding
from host.joining.node_files import JoinFiles
from ipc import exit_codes
from ipc.directories import NodeDirectories
from manage.backend import BackendError
from manage.ground.failure import Failure

_LOOK_S = 0.2


@with_answers
def backup(session: ShellSession, arguments: list[str]) -> None:
    """Write everything needed to rebuild the cluster to one archive."""
    refuse_here("backup")
    path, more, is_trial = _read(session, arguments, "backup FILE")
    if more:
        raise CommandError(f"backup: unexpected argument '{more[0]}': usage: backup FILE")
    directories = NodeDirectories.from_environment()
    document = _newest_document(session, directories)
    taken = taking.take(document, directories)
    refuse_findings(
        session, list(taking.lacking(document, taken)), "the backup would be incomplete; nothing was written"
    )
    if is_trial:
        tops = {"config": directories.config, "state": directories.state, "machine": Path("/")}
        session.out("\n".join(str(tops[file.place] / file.name) for file in taken.files))
        return
    taking.write(taken, path, replaces_any=session.force)
    session.info(f"{path} contains the configuration and {len(taken.files)} files, including keys and passwords")
    session.info(
        "store the backup on another machine, readable only by root; it does not contain application settings or data"
    )


def _newest_document(session: ShellSession, directories: NodeDirectories) -> Document:
    try:
        state = session.backend.client().state()
    except BackendError:
        document = taking.stored_document(directories)
        session.warning("the cluster is not running on this node: another node may have a newer configuration")
        return document
    if not (state.dc and state.quorate):
        session.warning("this node has no DC or no quorum: another node may have a newer configuration")
    return Document.from_bytes(session.backend.read(), "the CIB")


@with_answers
def restore(session: ShellSession, arguments: list[str]) -> None:
    """Restore this machine from a backup, as the node with the same host name."""
    path, more, is_trial = _read(session, arguments, "restore [-y] FILE [OLD=NEW…]")
    moved, saved, here = _moved(more), taking.read(path), this_machine()
    node = fitted(saved, here, moved, str(path))
    made = time.strftime("%Y-%m-%d %H:%M", time.localtime(saved.origin.made_at))
    session.info(f"{path} was created on {saved.origin.node} at {made}; its nodes are {', '.join(node.nodes)}")
    directories = NodeDirectories.from_environment()
    entrance = JoinFiles(directories)
    if not is_trial:
        clear_up(session, entrance)
    refuse_running(session)
    nothing = "nothing was restored"
    # The Corosync package starts the daemon with a default configuration that belongs to no cluster.
    others = other_software(but_corosync=node.ring is not None and on_corosync.strangers_conf() is None)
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
    has_person(session)
    question = "This machine already has cluster files. Move them aside and restore the backup?"
    if has_cluster() and not session.confirm(question):
        raise CommandError("this machine already has cluster files: confirm at the prompt or use -y to move them aside")
    session.info("starting this node")
    with ending_in_order():
        restoring.restore(node.files, saved.origin, directories, session.info, engine=node.config.engine)
    finish(session, entrance)
    _start_console(session, saved.origin)
    _tell_what_follows(session, [name for name in node.nodes if name != here.name], heard, saved.origin)


def _read(session: ShellSession, arguments: list[str], usage: str) -> tuple[Path, list[str], bool]:
    """Parse the arguments. Return the backup path, the remaining arguments, and whether this is a dry run."""
    refuse_file(session)
    words = [word for word in arguments if word not in TRY_OUT]
    unknown = [word for word in words if word.startswith("-")]
    if unknown or not words:
        raise CommandError(f"{f'unknown option {unknown[0]!r}' if unknown else 'the file is missing'}: usage: {usage}")
    if os.geteuid() != 0 and not os.access(NodeDirectories.from_environment().state, os.W_OK):
        raise CommandError(
            "only root can create or restore a backup, because it contains the cluster's keys",
            rc=exit_codes.NO_PERMISSION,
        )
    return Path(words[0]).expanduser(), words[1:], session.dry_run or len(words) < len(arguments)


def _moved(words: list[str]) -> dict[str, str]:
    moved: dict[str, str] = {}
    for word in words:
        old, _, new = word.partition("=")
        if not (is_address(old) and is_address(new)):
            raise CommandError(f"restore: '{word}': expected a node's old and new address, such as 10.0.0.1=10.0.1.1")
        if old in moved or new in moved.values():
            raise CommandError(f"restore: '{word}': each address may be given only once")
        moved[old] = new
    return moved


def _survivors(node: Fitted, here: str) -> dict[str, bool]:
    """Return the nodes that are still running, each mapped to whether it has quorum."""
    if node.ring is None:
        return {name: beat.quorate for name, beat in survivors.heard(node.config, node.keys).items()}
    return survivors.on_ring(node.config, {name: its for name, its in node.ring.addresses.items() if name != here})


def _at_old_addresses(node: Fitted, moved: Mapping[str, str]) -> Iterator[Finding]:
    for address in survivors.answering(node.config, (old for old in moved if old not in moved.values())):
        yield Finding(f"a node still runs at the old address {address}", "power it off first")


def _start_console(session: ShellSession, origin: BackupOrigin) -> None:
    try:
        if origin.has_console:
            console_service.enable(session, [])
    except Failure as error:
        session.warning(
            f"the web console was enabled on {origin.node}, but cannot be started on this node: {error.text}"
        )


def _tell_what_follows(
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
        time.sleep(_LOOK_S)
    raise CommandError(
        f"this node is restored, but has no DC after {RUNS_S_MAX:.0f} s: run 'heartbeat status' for the reason"
    )
