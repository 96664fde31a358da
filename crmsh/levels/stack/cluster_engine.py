"""`crm cluster engine`: show the cluster stack, or switch it without stopping resources.

The initiating node runs the steps of `host.adoption.cluster_stack_switch` on every node, using `--step`. The last step
closes the connection that requested it, so it runs detached. Marks in the configuration record the change in progress
and keep both partitions inactive until they have merged.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress

import msgspec

from cib.configuration import cluster_options, nodes, voters
from cib.document import Document
from cib.property_requests import delete_node_attribute
from cib.values.other_manager_attribute import ENGINE, OTHER_MANAGER, from_text
from crmd.client import Client, ClientError
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.framework.confirmations import can_prompt, require_live_cib, with_confirmation_flags
from crmsh.levels.framework.json_documents import Value
from crmsh.levels.stack.cluster_migration_helpers import run_step
from crmsh.tools.heartbeat_status import ask_heartbeat
from heartbeat.config.cluster_stack import ENGINES
from heartbeat.corosync.messages import GROUP
from heartbeat.messages import Engine, Member, Status
from host.adoption import cluster_stack_switch, cpg_groups, migrated_node_attributes, stack_config_conversion
from host.adoption.cluster_stack_switch import RingFiles
from host.adoption.config_conversion import deadtime_s
from host.backups.creation import stored_document
from host.corosync.node_list import KEY_BYTES, PORT_DEFAULT
from host.install.installed_paths import own_program
from host.joining.machine_setup import reject_on_remote_node
from host.joining.messages import Finding
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.transport.safe_decoding import from_json
from manage.actions.run_on_nodes import command_error_text, is_local_node, run_on
from manage.cib_backend import BackendError
from manage.configuration.resources_needing_corosync import corosync_dependent_service

_STEP = "--step"
_COMMAND = ("pacekeeper", "crm", "cluster", "engine")
_STEP_S_MAX = 120.0
_ARRIVES_S_MAX = 300.0
_ANSWER_S = 3.0
"""Delay before a node stops, so that its reply to the request can be delivered."""
_POLL_S = 0.5


@with_confirmation_flags
def engine(session: ShellSession, arguments: list[str]) -> None:
    """Print the cluster stack in use (native or Corosync), or switch all nodes to the other stack."""
    require_live_cib(session)
    reject_on_remote_node("engine")
    directories, status = NodeDirectories.from_environment(), _status()
    if not arguments:
        name = status.engine if status else run_step(lambda: cluster_stack_switch.configuration(directories)).engine
        session.report(Value(name), name)
        return
    wanted = next((each for each in ENGINES if each == arguments[0]), None)
    if wanted is None or (arguments[1:] and (len(arguments) != 3 or arguments[1] != _STEP)):
        raise CommandError(f"engine: '{' '.join(arguments)}': expected {' or '.join(ENGINES)}")
    if os.geteuid() != 0:
        raise CommandError("only root can change the cluster stack", rc=exit_codes.NO_PERMISSION)
    if arguments[1:] and not session.dry_run:
        _run_step(session, arguments[2], wanted, directories)
        return
    document = Document.from_bytes(session.backend.read()) if status else run_step(lambda: stored_document(directories))
    members = status.view.members if status and status.view else ()
    if _marked_nodes(document) - {member.name for member in members}:
        _resume_change(session, wanted, status, document, directories)
    elif status is None:
        raise CommandError("the cluster is not running on this node: run 'crm cluster start --all' first")
    elif status.engine == wanted:
        _unmark(session, document, members)
        if not session.dry_run:
            run_on([member.name for member in members], [*_COMMAND, wanted, _STEP, "forget"], _STEP_S_MAX)
        session.info(f"the cluster stack is already {wanted}")
    else:
        _change(session, wanted, members, document, directories)


def _status() -> Status | None:
    return ask_heartbeat(exit_codes.NO_PERMISSION)


def _marked_nodes(document: Document) -> set[str]:
    """Return the nodes that, according to the CIB, began to switch cluster stack (native or Corosync) and have not yet
    rejoined.
    """
    return {node.uname for node in nodes(document) if ENGINE in from_text(node.attributes.get(OTHER_MANAGER, ""))}


# --- starting a change


def _change(
    session: ShellSession, wanted: Engine, members: Sequence[Member], document: Document, directories: NodeDirectories
) -> None:
    names = list(voters(document))
    against = [
        *_general_obstacles(document, members),
        *(_native_stack_obstacles(document) if wanted == "heartbeat" else ()),
    ]
    _refuse(against if session.dry_run else [*_outside_maintenance(document), *against])
    found = _on_all(names, wanted, "look")
    ring = _preview(session, wanted, document, dict(zip(names, map(str.split, found), strict=True)), directories)
    if session.dry_run:
        for finding in _outside_maintenance(document):
            session.warning(f"{finding.text}: {finding.remedy}")
        session.out("changes to the CIB:")
        return
    can_prompt(session)
    if not session.confirm(f"Restart the cluster on {', '.join(names)} with {wanted}? Resources keep running"):
        raise CommandError("nothing was done: confirm at the prompt, or use -y")
    _on_all(names, wanted, "prepare", msgspec.json.encode(ring))
    wait_until_idle(session)
    session.backend.apply(
        migrated_node_attributes.marking(Document.from_bytes(session.backend.read()), members, wanted)
    )
    wait_until_idle(session)
    # Every node that is still a member after the marks were written has received them.
    status, document = _status(), Document.from_bytes(session.backend.read())
    now = status.view.members if status and status.view else ()
    if set(now) != set(members) or not cluster_options(document).maintenance_mode:
        raise CommandError(
            "the change was cancelled because the membership changed or maintenance mode ended; no node was stopped"
        )
    _switch(session, wanted, names, directories)
    _wait_for_all(session, wanted, names, directories)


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
    if options.no_quorum_policy == "fence":
        yield Finding(
            "a node that loses quorum during the change would fence itself", "temporarily set no-quorum-policy=stop"
        )


def _native_stack_obstacles(document: Document) -> Iterator[Finding]:
    for each in document.root.iter("primitive", "template"):
        if what := corosync_dependent_service(each):
            yield Finding(f"resource {each.get('id')} is {what}, which requires Corosync", "stop and delete it first")
    if model := run_step(cluster_stack_switch.ring).quorum_device:
        yield Finding(
            f"a quorum device ({model}) is configured",
            "remove the quorum device first; you can replace it with an arbiter afterwards",
        )
    # sbd always joins a process group, and is restarted with the node.
    if others := sorted(name for name in run_step(cpg_groups.query_groups) if not name.startswith((GROUP, "sbd:"))):
        yield Finding(
            f"other programs use Corosync (process groups {', '.join(others)})",
            "run 'corosync-cpgtool' to see on which nodes these programs run",
        )


def _refuse(findings: Sequence[Finding]) -> None:
    if findings:
        lines = tuple(f"  {each.text}: {each.remedy}" for each in findings)
        raise CommandError("cannot change the cluster stack now; nothing was changed", lines)


def _preview(
    session: ShellSession,
    wanted: Engine,
    document: Document,
    addresses: dict[str, list[str]],
    directories: NodeDirectories,
) -> RingFiles:
    """Print the settings of the new stack, and return the files that all nodes need for it."""
    config = run_step(lambda: cluster_stack_switch.configuration(directories))
    if wanted == "heartbeat":
        corosync = run_step(cluster_stack_switch.ring)
        for node in corosync.nodes:
            session.out(f"{node.name or node.addresses[0]}: {', '.join(node.addresses)}")
        session.out(
            f"ha.cf will contain these nodes and links (UDP port {config.udpport}), and deadtime {deadtime_s(corosync)}"
        )
        for name in corosync.of_votes:
            session.warning(
                f"corosync.conf: {name} is not migrated, because the native stack gives each node exactly one vote"
            )
        return RingFiles()
    ids = stack_config_conversion.node_ids([node for node in nodes(document) if node.uname in addresses])
    name = cluster_options(document).values.get("cluster-name") or "hacluster"
    text = run_step(lambda: stack_config_conversion.corosync_conf(name, config, ids, addresses))
    for member, number in ids.items():
        session.out(f"{member}: id {number}, {', '.join(addresses[member])}")
    ports = f"one UDP port per link, starting at {PORT_DEFAULT}"
    session.out(
        f"Corosync will use these nodes and links ({ports}), a token timeout of {config.deadtime} ms, and a "
        "new authentication key"
    )
    return RingFiles(text.encode(), os.urandom(KEY_BYTES))


def _on_all(names: Sequence[str], wanted: Engine, step: str, given: bytes = b"") -> list[str]:
    """Run one step of a cluster stack change on the given nodes and return their output.

    Raise CommandError if any node fails.
    """
    results = run_on(names, [*_COMMAND, wanted, _STEP, step], _STEP_S_MAX, given)
    if failed := tuple(f"  {ran.node}: {command_error_text(ran)}" for ran in results if ran.code):
        raise CommandError(f"not all nodes can switch to {wanted}; nothing was changed", failed)
    return [ran.out for ran in results]


# --- resuming an interrupted change


def _resume_change(
    session: ShellSession, wanted: Engine, status: Status | None, document: Document, directories: NodeDirectories
) -> None:
    """Resume an interrupted change of the cluster stack (native or Corosync).

    Only the nodes in this node's partition are switched to `wanted`, because the others cannot be reached.
    """
    members = status.view.members if status and status.view else ()
    here = [member.name for member in members] or [local_node_name()]
    away = [name for name in voters(document) if name not in here]
    stays = status is not None and status.engine == wanted
    session.info(
        "resuming an interrupted change of the cluster stack: the nodes in this partition "
        f"({', '.join(here)}) {'already use' if stays else 'will switch to'} the {wanted} stack"
    )
    if not stays:
        _refuse(list(_outside_maintenance(document)))
        run_step(lambda: cluster_stack_switch.refuse_unprepared(directories))
        if session.dry_run:
            return
        can_prompt(session)
        if not session.confirm(f"Restart the cluster on these nodes with {wanted}? Resources keep running"):
            raise CommandError("nothing was done: confirm at the prompt, or use -y")
        # Try to preserve the attributes set by agents. The existing marks already keep all nodes inactive.
        with suppress(BackendError):
            if members:
                session.backend.apply(migrated_node_attributes.marking(document, members, wanted), force=True)
        _switch(session, wanted, here, directories)
    session.info(
        f"run 'crm cluster engine {wanted}' on {', '.join(away) or 'the other nodes'}, unless that stack "
        "already runs there"
    )
    session.info(
        f"when all nodes have rejoined, run 'crm cluster engine {wanted}' again to finish the change, "
        "then 'crm maintenance off'"
    )


def _unmark(session: ShellSession, document: Document, members: Sequence[Member]) -> None:
    """Delete the node attributes that record a cluster stack change in progress, after all nodes have rejoined."""
    marked = _marked_nodes(document) & {member.name for member in members}
    if requests := [delete_node_attribute(node.id, OTHER_MANAGER) for node in nodes(document) if node.uname in marked]:
        session.backend.apply(requests)


# --- common to new and resumed changes


def _switch(session: ShellSession, wanted: Engine, names: Sequence[str], directories: NodeDirectories) -> None:
    """Restart the nodes with the new stack and wait for this node. Raise CommandError if it fails to start."""
    session.info(f"restarting {', '.join(names)} with {wanted}; resources keep running")
    for ran in run_on(
        [name for name in names if not is_local_node(name)], [*_COMMAND, wanted, _STEP, "begin"], _STEP_S_MAX
    ):
        if ran.code:
            session.warning(f"{ran.node}: {command_error_text(ran)}")
    if _spawn_switch(wanted, directories).wait():
        said = (directories.log / cluster_stack_switch.LOG).read_text(errors="replace").splitlines()
        raise CommandError(f"this node failed to start with {wanted}", (*said, *_recovery_hints(wanted, "here")))


def _wait_for_all(session: ShellSession, wanted: Engine, names: Sequence[str], directories: NodeDirectories) -> None:
    until, missing = time.monotonic() + _ARRIVES_S_MAX, set(names)
    while missing:
        if _status() is None:
            raise CommandError(
                "the cluster has stopped on this node: see its log for the reason", _recovery_hints(wanted, "here")
            )
        if time.monotonic() > until:
            late = ", ".join(sorted(missing))
            text = f"{late} did not rejoin: see {directories.log / cluster_stack_switch.LOG} there for the reason"
            raise CommandError(text, _recovery_hints(wanted, f"on {late}"), exit_codes.TIMEOUT)
        time.sleep(_POLL_S)
        with suppress(ClientError), Client.connect() as client:
            view = client.messaging().view
            missing = set(names) - set(view.names if view else ()) or _marked_nodes(Document.from_bytes(client.query()))
    run_on(names, [*_COMMAND, wanted, _STEP, "forget"], _STEP_S_MAX)
    session.info(f"all nodes run with {wanted}: check 'crm status', then run 'crm maintenance off'")


def _recovery_hints(wanted: Engine, where: str) -> tuple[str, ...]:
    (other,) = (each for each in ENGINES if each != wanted)
    return (
        "nothing is started, stopped or fenced until all nodes use the same cluster stack",
        f"  to finish the change, run 'crm cluster engine {wanted}' {where}",
        f"  to roll back, run 'crm cluster engine {other}' on each node",
    )


# --- steps that run on each node


def _run_step(session: ShellSession, step: str, wanted: Engine, directories: NodeDirectories) -> None:
    match step:
        case "look":
            session.out(" ".join(cluster_stack_switch.check_can_switch(wanted, directories)))
        case "prepare":
            try:
                ring = from_json(sys.stdin.buffer.read(4 << 20), RingFiles)
            except msgspec.MsgspecError as error:
                raise CommandError(f"engine: invalid input for the internal option {_STEP}: {error}") from None
            cluster_stack_switch.prepare(wanted, ring, directories)
        case "begin":
            cluster_stack_switch.refuse_unprepared(directories)
            _spawn_switch(wanted, directories).returncode = 0  # detached: do not wait for the process
        case "switch":
            time.sleep(_ANSWER_S)
            document = stored_document(directories)
            if not (_marked_nodes(document) and cluster_options(document).maintenance_mode):
                raise CommandError(
                    "this node's cluster stack was not changed: its saved CIB must show that a stack "
                    "change is in progress and that maintenance mode is on"
                )
            cluster_stack_switch.switch(wanted, directories)
        case "forget":
            cluster_stack_switch.clean_up(directories)
        case _:
            raise CommandError(f"engine: unknown step '{step}' for the internal option {_STEP}")


def _spawn_switch(wanted: Engine, directories: NodeDirectories) -> subprocess.Popen[bytes]:
    """Start a detached process that switches this node to the cluster stack `wanted`.

    The process keeps running when the node's daemons stop or the user logs out.
    """
    with (directories.log / cluster_stack_switch.LOG).open("wb") as log:
        command = [str(own_program()), *_COMMAND[1:], wanted, _STEP, "switch"]
        return subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", start_new_session=True
        )
