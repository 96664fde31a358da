"""Backs a cluster up and restores a node, with the checks that precede both. With `is_trial`, only the checks run."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path

from msgspec.structs import replace

from cib.configuration import cluster_options
from cib.document import Document
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.access import web_console
from manage.access.web_console import RunningConsole
from manage.backups import corosync_files, creation, restoring, running_node_detection, service_configuration
from manage.backups.archive import BYTES_MAX, BackupOrigin
from manage.backups.restore_plan import RestorePlan, plan_restore
from manage.cib_backend import BackendError
from manage.common.file_acls import access_acl
from manage.nodes.joining import corosync_join
from manage.nodes.joining.bootstrap import RUNS_S_MAX, wait_until_it_runs
from manage.nodes.joining.config_file_transfer import JoinFiles
from manage.nodes.joining.host_facts import other_software, this_machine
from manage.nodes.joining.machine_setup import has_cluster
from manage.nodes.joining.messages import Finding
from manage.nodes.joining.setup_steps import (
    finish_node_setup,
    refuse_findings,
    refuse_running,
    roll_back_interrupted_join,
)
from manage.procedures.procedure import ProcedureContext, ProcedureError, clean_exit_on_signal

_RESERVED_BYTES = 48 << 20
"""The part of a backup that is kept free for the cluster's headers and lists, and for parent directories."""


def back_up(context: ProcedureContext, path: Path, *, is_trial: bool) -> list[str]:
    """Write everything needed to rebuild the cluster to one archive. Return the paths of the files in it."""
    directories = NodeDirectories.from_environment()
    document = _newest_document(context, directories)
    taken = creation.create_backup(document, directories)
    refuse_findings(
        context, list(creation.missing_secrets(document, taken)), "the backup would be incomplete; nothing was written"
    )
    tops = {"config": directories.config, "state": directories.state, "machine": Path("/")}
    paths = [str(tops[file.place] / file.name) for file in taken.files]
    # Only the resources' part of a backup stores ACLs.
    with_acl = [f"/{file.name}" for file in taken.files if file.place == "machine"]
    with_acl = [each for each in with_acl if access_acl(Path(each)) and each != str(corosync_files.CONF)]
    free = BYTES_MAX - _RESERVED_BYTES - len(taken.cib) - sum(len(file.content) for file in taken.files)
    services = service_configuration.collect(document, with_acl, free, directories, context.warning)
    paths = list(dict.fromkeys([*paths, *(name for name, file in services.files.items() if not file.header.isdir())]))
    if is_trial:
        return paths
    creation.write(replace(taken, services=services), path, replaces_any=context.force)
    context.info(f"{path} contains the configuration and {len(paths)} files, including keys and passwords")
    context.info("store the backup on another machine, readable only by root; it does not contain application data")
    return paths


def _newest_document(context: ProcedureContext, directories: NodeDirectories) -> Document:
    try:
        state = context.backend.client().state()
    except BackendError:
        document = creation.stored_document(directories)
        context.warning("the cluster is not running on this node: another node may have a newer configuration")
        return document
    if not (state.dc and state.quorate):
        context.warning("this node has no DC or no quorum: another node may have a newer configuration")
    return Document.from_bytes(context.backend.read(), "the CIB")


def restore(context: ProcedureContext, path: Path, moved: dict[str, str], *, is_trial: bool) -> RunningConsole | None:
    """Restore and start this node. `moved` maps old addresses to new ones. Return the console if it was started."""
    saved, here = creation.read(path), this_machine()
    node = plan_restore(saved, here, moved, str(path))
    made = time.strftime("%Y-%m-%d %H:%M", time.localtime(saved.origin.made_at))
    context.info(f"{path} was created on {saved.origin.node} at {made}; its nodes are {', '.join(node.nodes)}")
    directories = NodeDirectories.from_environment()
    entrance = JoinFiles(directories)
    if not is_trial:
        roll_back_interrupted_join(context, entrance)
    refuse_running(context)
    nothing = "nothing was restored"
    # The Corosync package starts the daemon with a default configuration that belongs to no cluster.
    others = other_software(but_corosync=node.ring is not None and corosync_join.foreign_conf() is None)
    refuse_findings(
        context,
        [
            *others,
            *node.findings,
            *restoring.missing_packages(saved.origin),
            *restoring.missing_accounts(saved),
            *service_configuration.missing_packages(saved.services),
        ],
        nothing,
    )
    heard = _survivors(node, here.name)
    # Unlike the findings, this cannot be forced. The cluster would treat this machine as that node after a restart,
    # with no active resources.
    if here.name in heard:
        text = f"another machine named {here.name} is running in this cluster, so its resources would run twice"
        raise ProcedureError(f"{nothing}: {text}", ("  power that machine off first",), exit_codes.UNSAFE)
    refuse_findings(context, [*_at_old_addresses(node, moved), *_at_own_addresses(node, here.name)], nothing)
    if is_trial:
        return None
    question = "This machine already has cluster files. Move them aside and restore the backup?"
    if has_cluster() and not context.approves(question):
        raise ProcedureError(
            "this machine already has cluster files: confirm at the prompt or use -y to move them aside"
        )

    def put_services(undo: ExitStack) -> None:
        for text in service_configuration.restore(saved, here, node.nodes, undo, context.info):
            context.warning(text)

    context.info("starting this node")
    with clean_exit_on_signal():
        restoring.restore(
            node.files, saved.origin, directories, context.info, engine=node.config.engine, put_services=put_services
        )
    finish_node_setup(context, entrance)
    console = _start_console(context, saved.origin)
    _report_next_steps(context, [name for name in node.nodes if name != here.name], heard, saved.origin)
    return console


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


def _at_own_addresses(node: RestorePlan, here: str) -> Iterator[Finding]:
    """Detect the old node on Corosync, whose messages this machine cannot listen to."""
    own = node.ring.addresses.get(here, ()) if node.ring is not None else ()
    for address, mac in running_node_detection.duplicated_addresses(own):
        yield Finding(f"another machine ({mac}) also has the address {address}", "power it off first")


def _start_console(context: ProcedureContext, origin: BackupOrigin) -> RunningConsole | None:
    try:
        if origin.has_console:
            return web_console.enable()
    except Failure as error:
        context.warning(
            f"the web console was enabled on {origin.node}, but cannot be started on this node: {error.text}"
        )
    return None


def _report_next_steps(
    context: ProcedureContext, others: list[str], heard: Mapping[str, bool], origin: BackupOrigin
) -> None:
    missing = [name for name in others if name not in heard]
    running = [name for name, quorate in heard.items() if quorate]
    if running or not missing:
        _wait_for_dc(context)
    if running:
        context.info(f"this node has joined {', '.join(running)} and uses the running cluster's configuration")
        if not cluster_options(Document.from_bytes(context.backend.read(), "the CIB")).maintenance_mode:
            return
    if missing:
        context.info(f"run the same command on {', '.join(missing)}")
    if origin.tickets:
        context.warning(
            f"tickets were not restored, because another site may hold them by now: {', '.join(origin.tickets)}"
        )
    context.info("the cluster is in maintenance mode: no resource is started and no node is fenced")
    context.info(
        "when all nodes and application data are restored and the old machines are powered off, run: crm "
        "maintenance off"
    )


def _wait_for_dc(context: ProcedureContext) -> None:
    """Wait for a DC and quorum, so that the next command in a script finds a working cluster."""
    try:
        wait_until_it_runs(context.backend)
    except Failure:
        text = f"this node is restored, but has no DC after {RUNS_S_MAX:.0f} s"
        raise ProcedureError(f"{text}: run 'heartbeat status' for the reason") from None
