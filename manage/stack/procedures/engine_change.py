"""Switches the cluster stack without stopping resources.

The initiating node runs the steps of `manage.stack.procedures.cluster_stack_switch` on every node, using `--step`. The
last step closes the connection that requested it, so it runs detached. Marks in the configuration record the change in
progress and keep both partitions inactive until they have merged.
"""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial

import msgspec
from msgspec import Struct

from cib.configuration import cluster_options, nodes, voters
from cib.document import Document
from cib.property_requests import delete_node_attribute
from cib.values.other_manager_attribute import ENGINE, OTHER_MANAGER, from_text
from crmd.client import Client
from heartbeat.config.cluster_stack import ENGINES
from heartbeat.corosync.messages import GROUP
from heartbeat.messages import STACK_NAMES, Engine, Member, Status
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.transport.safe_decoding import from_json
from manage.backups.creation import stored_document
from manage.cib_backend import BackendError
from manage.configuration.editing.resources_needing_corosync import corosync_dependent_service
from manage.importers.pacemaker_and_heartbeat import cpg_groups, migrated_node_attributes
from manage.importers.pacemaker_and_heartbeat.config_conversion import native_timeouts
from manage.installation.system.installed_paths import own_program
from manage.nodes.joining.messages import Finding
from manage.nodes.remote_execution.run_on_nodes import (
    command_error_text,
    is_local_node,
    run_everywhere,
    run_on,
)
from manage.nodes.restarting.node_restart import NotRejoined, restart_and_wait
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    exclusive,
    require_approval,
    settle,
)
from manage.stack.corosync.node_list import KEY_BYTES, PORT_DEFAULT
from manage.stack.procedures import cluster_stack_switch, stack_config_conversion
from manage.stack.procedures.cluster_stack_switch import RingFiles

STEP = "--step"
_COMMAND = ("pacekeeper", "crm", "cluster", "engine")
_STEP_S_MAX = 120.0
_ANSWER_S = 3.0
"""Delay before a node stops, so that its reply to the request can be delivered."""


class NewStack(Struct, frozen=True):
    """The settings that the new stack will have."""

    engine: Engine
    addresses: dict[str, list[str]]
    ids: dict[str, int]
    """The Corosync node IDs. Empty for the native stack."""
    port: int
    timeout: str
    """The deadtime as written in ha.cf, or the token timeout in milliseconds."""


def switch(context: ProcedureContext, wanted: Engine, status: Status | None, show: Callable[[NewStack], None]) -> None:
    """Begin, resume or finish the change to the stack `wanted`. Raises Failure.

    `status` is None if the local node is stopped. `show` receives the new settings before the user is asked.
    """
    directories = NodeDirectories.from_environment()
    document = Document.from_bytes(context.backend.read()) if status else stored_document(directories)
    members = status.view.members if status and status.view else ()
    if _marked_nodes(document) - {member.name for member in members}:
        _resume_change(context, wanted, status, document, directories)
    elif status is None:
        raise ProcedureError("the cluster is not running on this node: run 'crm cluster start --all' first")
    elif status.engine == wanted:
        _unmark(context, document, members)
        if not context.dry_run:
            run_on([member.name for member in members], [*_COMMAND, wanted, STEP, "forget"], _STEP_S_MAX)
        context.info(f"the cluster already uses {STACK_NAMES[wanted]}")
    else:
        with exclusive(context, "the change of the cluster stack"):
            _change(context, wanted, directories, show)


def _marked_nodes(document: Document) -> set[str]:
    """Return the nodes that, according to the CIB, began to switch cluster stack (native or Corosync) and have not yet
    rejoined.
    """
    return {node.uname for node in nodes(document) if ENGINE in from_text(node.attributes.get(OTHER_MANAGER, ""))}


# --- starting a change


def _members(context: ProcedureContext) -> Sequence[Member]:
    view = context.backend.client().messaging().view
    return view.members if view else ()


def _change(
    context: ProcedureContext, wanted: Engine, directories: NodeDirectories, show: Callable[[NewStack], None]
) -> None:
    members, document = _members(context), context.backend.parsed()
    names = list(voters(document))
    against = [
        *_general_obstacles(document, members),
        *(_native_stack_obstacles(document) if wanted == "heartbeat" else ()),
    ]
    _refuse(against if context.dry_run else [*_outside_maintenance(document), *against])
    found = _step_on_nodes(names, wanted, "look")
    settings, ring = _convert(
        context, wanted, document, {node: text.split() for node, text in found.items()}, directories
    )
    show(settings)
    if context.dry_run:
        for finding in _outside_maintenance(document):
            context.warning(f"{finding.text}: {finding.remedy}")
        return
    require_approval(
        context, f"Restart the cluster on {', '.join(names)} with {STACK_NAMES[wanted]}? Resources keep running"
    )
    # Every node stores the files of both stacks before any node restarts. Once the cluster has split, each partition
    # must be able to finish or roll back the change alone.
    _step_on_nodes(names, wanted, "prepare", msgspec.json.encode(ring))
    settle(context)
    # Nodes on different stacks form two clusters, and both may have quorum. The marks keep each of them from starting
    # resources and from fencing the other.
    context.backend.apply(
        migrated_node_attributes.marking_requests(Document.from_bytes(context.backend.read()), members, wanted)
    )
    settle(context)
    # Every node that is still a member after the marks were written has received them.
    now, document = _members(context), context.backend.parsed()
    if set(now) != set(members) or not cluster_options(document).maintenance_mode:
        raise ProcedureError(
            "the change was cancelled because the membership changed or maintenance mode ended; no node was stopped"
        )
    _switch_all(context, wanted, names, directories)


def _outside_maintenance(document: Document) -> Iterator[Finding]:
    if not cluster_options(document).maintenance_mode:
        yield Finding(
            "the cluster is not in maintenance mode, so the restart would stop all resources", "crm maintenance on"
        )


def _general_obstacles(document: Document, members: Sequence[Member]) -> Iterator[Finding]:
    if absent := sorted(set(voters(document)) - {member.name for member in members}):
        text = f"offline nodes ({', '.join(absent)}) would restart with the old stack and form a separate cluster"
        yield Finding(text, "start the cluster on these nodes, or remove them")
    options = cluster_options(document)
    if options.watchdog_timeout_ms:
        yield Finding(
            "a node that is isolated during the change would fence itself", "temporarily set fencing-watchdog-timeout=0"
        )
    if options.configured_quorum_policy == "fence":
        yield Finding(
            "a node that loses quorum during the change would fence itself", "temporarily set no-quorum-policy=stop"
        )


def _native_stack_obstacles(document: Document) -> Iterator[Finding]:
    for each in document.root.iter("primitive", "template"):
        if what := corosync_dependent_service(each):
            yield Finding(f"resource {each.get('id')} is {what}, which requires Corosync", "stop and delete it first")
    if model := cluster_stack_switch.read_local_corosync_conf().quorum_device:
        yield Finding(
            f"a quorum device ({model}) is configured",
            "remove the quorum device first; you can replace it with an arbiter afterwards",
        )
    # sbd always joins a process group, and is restarted with the node.
    if others := sorted(name for name in cpg_groups.query_groups() if not name.startswith((GROUP, "sbd:"))):
        yield Finding(
            f"other programs use Corosync (process groups {', '.join(others)})",
            "run 'corosync-cpgtool' to see on which nodes these programs run",
        )


def _refuse(findings: Sequence[Finding]) -> None:
    if findings:
        lines = tuple(f"  {each.text}: {each.remedy}" for each in findings)
        raise ProcedureError("cannot change the cluster stack now; nothing was changed", lines)


def _convert(
    context: ProcedureContext,
    wanted: Engine,
    document: Document,
    addresses: dict[str, list[str]],
    directories: NodeDirectories,
) -> tuple[NewStack, RingFiles]:
    """Return the settings of the new stack, and the files that all nodes need for it."""
    config = cluster_stack_switch.read_local_ha_cf(directories)
    if wanted == "heartbeat":
        corosync = cluster_stack_switch.read_local_corosync_conf()
        for name in corosync.of_votes:
            context.warning(
                f"corosync.conf: {name} is not migrated, because the native stack gives each node exactly one vote"
            )
        listed = {node.name or node.addresses[0]: list(node.addresses) for node in corosync.nodes}
        deadtime_s = native_timeouts(corosync).deadtime_ms // 1000
        return NewStack(wanted, listed, {}, config.udpport, str(deadtime_s)), RingFiles()
    ids = stack_config_conversion.node_ids([node for node in nodes(document) if node.uname in addresses])
    name = cluster_options(document).values.get("cluster-name") or "hacluster"
    text = stack_config_conversion.corosync_conf(name, config, ids, addresses)
    settings = NewStack(wanted, addresses, ids, PORT_DEFAULT, str(config.deadtime))
    return settings, RingFiles(text.encode(), os.urandom(KEY_BYTES))


def _step_on_nodes(names: Sequence[str], wanted: Engine, step: str, given: bytes = b"") -> dict[str, str]:
    """Run one step of a cluster stack change on the given nodes and return their output.

    Raise ProcedureError if any node fails.
    """
    failure = f"not all nodes can switch to {STACK_NAMES[wanted]}; nothing was changed"
    return run_everywhere(names, [*_COMMAND, wanted, STEP, step], failure, given=given)


# --- resuming an interrupted change


def _resume_change(
    context: ProcedureContext, wanted: Engine, status: Status | None, document: Document, directories: NodeDirectories
) -> None:
    """Resume an interrupted change of the cluster stack (native or Corosync).

    Only the nodes in this node's partition are switched to `wanted`, because the others cannot be reached.
    """
    members = status.view.members if status and status.view else ()
    here = [member.name for member in members] or [local_node_name()]
    away = [name for name in voters(document) if name not in here]
    stays = status is not None and status.engine == wanted
    context.info(
        "resuming an interrupted change of the cluster stack: the nodes in this partition "
        f"({', '.join(here)}) {'already use' if stays else 'will switch to'} {STACK_NAMES[wanted]}"
    )
    if not stays:
        _refuse(list(_outside_maintenance(document)))
        cluster_stack_switch.refuse_unprepared(directories)
        if context.dry_run:
            return
        require_approval(
            context, f"Restart the cluster on these nodes with {STACK_NAMES[wanted]}? Resources keep running"
        )
        # Try to preserve the attributes set by agents. The existing marks already keep all nodes inactive.
        with suppress(BackendError):
            if members:
                context.backend.apply(migrated_node_attributes.marking_requests(document, members, wanted), force=True)
        _switch(context, wanted, here, directories)
    context.info(
        f"run 'crm cluster engine {wanted}' on {', '.join(away) or 'the other nodes'}, unless that stack "
        "already runs there"
    )
    context.info(
        f"when all nodes have rejoined, run 'crm cluster engine {wanted}' again to finish the change, "
        "then 'crm maintenance off'"
    )


def _unmark(context: ProcedureContext, document: Document, members: Sequence[Member]) -> None:
    """Delete the node attributes that record a cluster stack change in progress, after all nodes have rejoined."""
    marked = _marked_nodes(document) & {member.name for member in members}
    if requests := [delete_node_attribute(node.id, OTHER_MANAGER) for node in nodes(document) if node.uname in marked]:
        context.backend.apply(requests)


# --- common to new and resumed changes


def _switch(context: ProcedureContext, wanted: Engine, names: Sequence[str], directories: NodeDirectories) -> None:
    """Restart the nodes with the new stack and wait for this node. Raise ProcedureError if it fails to start."""
    context.info(f"restarting {', '.join(names)} with {STACK_NAMES[wanted]}; resources keep running")
    # The other nodes go first, because this node can no longer reach them once it has left the old stack.
    for ran in run_on(
        [name for name in names if not is_local_node(name)], [*_COMMAND, wanted, STEP, "begin"], _STEP_S_MAX
    ):
        if ran.code:
            context.warning(f"{ran.node}: {command_error_text(ran)}")
    if _spawn_switch(wanted, directories).wait():
        said = (directories.log / cluster_stack_switch.LOG).read_text(errors="replace").splitlines()
        raise ProcedureError(
            f"this node failed to start with {STACK_NAMES[wanted]}", (*said, *_recovery_hints(wanted, "here"))
        )


def _switch_all(context: ProcedureContext, wanted: Engine, names: Sequence[str], directories: NodeDirectories) -> None:
    def has_merged(client: Client) -> bool:
        return not _marked_nodes(Document.from_bytes(client.query()))

    try:
        restart_and_wait(context.backend, names, partial(_switch, context, wanted, names, directories), has_merged)
    except NotRejoined as error:
        late = ", ".join(error.nodes)
        text = f"{late} did not rejoin: see {directories.log / cluster_stack_switch.LOG} there for the reason"
        raise ProcedureError(text, _recovery_hints(wanted, f"on {late}"), error.rc) from None
    # The saved files are needed for a rollback until all nodes have rejoined.
    run_on(names, [*_COMMAND, wanted, STEP, "forget"], _STEP_S_MAX)
    context.info(f"all nodes run with {STACK_NAMES[wanted]}: check 'crm status', then run 'crm maintenance off'")


def _recovery_hints(wanted: Engine, where: str) -> tuple[str, ...]:
    (other,) = (each for each in ENGINES if each != wanted)
    return (
        "nothing is started, stopped or fenced until all nodes use the same cluster stack",
        f"  to finish the change, run 'crm cluster engine {wanted}' {where}",
        f"  to roll back, run 'crm cluster engine {other}' on each node",
    )


# --- steps that run on each node


def run_step(step: str, wanted: Engine, read_input: Callable[[], bytes]) -> str:
    """Run one step on this node for the initiating node, and return its output. Raises Failure or OSError."""
    directories = NodeDirectories.from_environment()
    match step:
        case "look":
            return " ".join(cluster_stack_switch.check_can_switch(wanted, directories))
        case "prepare":
            try:
                ring = from_json(read_input(), RingFiles)
            except msgspec.MsgspecError as error:
                raise ProcedureError(f"engine: invalid input for the internal option {STEP}: {error}") from None
            cluster_stack_switch.prepare(wanted, ring, directories)
        case "begin":
            cluster_stack_switch.refuse_unprepared(directories)
            _spawn_switch(wanted, directories).returncode = 0  # detached: do not wait for the process
        case "switch":
            time.sleep(_ANSWER_S)
            document = stored_document(directories)
            # The node restarts with the CIB on its own disk, so a change that is only in memory would not protect it.
            if not (_marked_nodes(document) and cluster_options(document).maintenance_mode):
                raise ProcedureError(
                    "this node's cluster stack was not changed: its saved CIB must show that a stack "
                    "change is in progress and that maintenance mode is on"
                )
            cluster_stack_switch.switch(wanted, directories)
        case "forget":
            cluster_stack_switch.clean_up(directories)
        case _:
            raise ProcedureError(f"engine: unknown step '{step}' for the internal option {STEP}")
    return ""


def _spawn_switch(wanted: Engine, directories: NodeDirectories) -> subprocess.Popen[bytes]:
    """Start a detached process that switches this node to the cluster stack `wanted`.

    The process keeps running when the node's daemons stop or the user logs out.
    """
    with (directories.log / cluster_stack_switch.LOG).open("wb") as log:
        command = [str(own_program()), *_COMMAND[1:], wanted, STEP, "switch"]
        return subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", start_new_session=True
        )
