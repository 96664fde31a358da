"""The steps from Pacemaker to Pacekeeper on one machine, and back. Services run on during each of them.

Where a step fails, what was done before it is undone, and the other manager runs again. What has to be known later is
noted on disk before it is done.

Where Corosync is kept, both managers have quorum by the same ring until the last node has moved: see "Both managers on
one ring" in docs/design/shutdown.md.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from cib.configuration import LAST_NODE_ID, nodes, voters
from cib.document import Document
from cib.operations import apply_requests
from cib.requests import Request
from cib.settings import delete_node_attribute, set_property
from cib.typed.status_view import node_states
from cib.values.attribute_names import LEFT_RUNNING
from cib.values.other_manager_mark import OTHER_MANAGER
from crmd.remote_access import machines
from heartbeat.config.engine import keep_engine
from heartbeat.messages import Status
from host.adopting import cib_secrets, handed_tickets, other_manager, pacemaker_marks, ring_groups, unit_settings
from host.adopting.converting import (
    BEGUN,
    OF_PACEMAKER,
    ha_cf_on_corosync,
    noted_on,
    options_of,
    our_authkeys,
    our_cib,
    our_ha_cf,
    without_option,
)
from host.adopting.corosync_conf import Corosync, read_corosync_conf
from host.adopting.objections import KEEP, objections, of_absent_nodes
from host.joining import service
from host.joining.machine import interfaces
from host.joining.messages import File, Finding
from host.joining.node_files import AUTHKEYS, FROM_PACEMAKER, HA_CF, JoinFiles
from host.joining.node_removal import REMOVED
from host.placing import machine
from ipc import exit_codes
from ipc.directories import NodeDirectories
from manage.ground.failure import Failure
from manage.ground.whole_files import write_whole

COROSYNC_CONF = Path("/etc/corosync/corosync.conf")
Tell = Callable[[str], None]


class Theirs(msgspec.Struct, frozen=True):
    """A cluster of Corosync and Pacemaker, as this machine sees it."""

    corosync: Corosync
    key: bytes
    """Empty: it has none."""
    document: Document
    secrets: cib_secrets.Values = {}
    settings: unit_settings.UnitSettings = unit_settings.UnitSettings()
    keeps_corosync: bool = False
    """Pacemaker alone is to be replaced."""

    @property
    def names(self) -> dict[str, str]:
        """Of the nodes, by their ids."""
        return {node.id: node.uname for node in nodes(self.document)}

    @property
    def first(self) -> str:
        """The node that came over first; empty: none has."""
        return options_of(self.document).get(BEGUN, "")

    @property
    def others(self) -> tuple[str, ...]:
        """The other nodes on which Pacemaker still runs."""
        here = os.uname().nodename
        return tuple(state.uname for state in node_states(self.document) if state.crmd and state.uname != here)


class Notes(msgspec.Struct, frozen=True):
    """What a node keeps for its way back."""

    enabled: tuple[str, ...]
    """The units that started with the machine."""


def look(*, keeps_corosync: bool = False) -> Theirs:
    """Read all that is needed of the running cluster. Raises Failure."""
    try:
        runtime = str if keeps_corosync else other_manager.corosync_runtime  # that engine has only the file
        corosync = read_corosync_conf(COROSYNC_CONF.read_text("utf-8-sig", "replace"), str(COROSYNC_CONF), runtime)
        key_file = Path(corosync.key_file)
        key = key_file.read_bytes() if key_file.exists() else b""
    except OSError as error:
        raise Failure(exit_codes.CONFIG, f"there is no cluster of Corosync here that can be read: {error}") from None
    document = other_manager.read_cib()
    settings = unit_settings.of_pacemaker(document)
    return Theirs(corosync, key, document, cib_secrets.of_pacemaker(), settings, keeps_corosync)


def against(theirs: Theirs) -> Iterator[Finding]:
    """What speaks against taking it over."""
    configuration = theirs.document.section("configuration")
    assert configuration is not None
    machine = os.uname().nodename
    sbd, is_marked = other_manager.sbd(), pacemaker_marks.are_in(theirs.document)
    yield from objections(theirs.corosync, configuration, machine, sbd, keeps_corosync=theirs.keeps_corosync)
    if theirs.first not in ("", machine) and is_marked != theirs.keeps_corosync:
        text = f"{theirs.first} has come over {'with' if is_marked else 'without'} its Corosync"
        yield Finding(text, f"all nodes need one engine: enter the command {'with' if is_marked else 'without'} {KEEP}")
    elif theirs.keeps_corosync and not is_marked:
        yield from of_absent_nodes(_absent(theirs, theirs.document), "Pacemaker")
    if not theirs.keeps_corosync and machine in theirs.names.values():
        try:
            our_ha_cf(theirs.corosync, theirs.names, machine, tuple(interfaces()))
        except Failure as failure:
            yield Finding(failure.text, "a link has addresses of one family; of IPv4 the first of an interface")
    if not theirs.key:
        yield Finding(
            f"Corosync has no key ({theirs.corosync.key_file}), from which all nodes could make the same new one",
            f"'corosync-keygen -l' here, and copy {theirs.corosync.key_file} to the same place on all other nodes",
        )


def _absent(theirs: Theirs, document: Document) -> set[str]:
    """The nodes of Corosync's list on which Pacemaker does not run, as its CIB says."""
    listed = {theirs.names.get(node.id) or node.name or node.addresses[0] for node in theirs.corosync.nodes}
    return listed - {state.uname for state in node_states(document) if state.crmd}


def adopt(theirs: Theirs, directories: NodeDirectories, tell: Tell) -> Document:
    """Let this machine be a node of ours; returns Pacemaker's CIB as it was left, whose tickets are still to come.

    Raises Failure; then Pacemaker runs here as before.
    """
    here, entrance = os.uname().nodename, JoinFiles(directories)
    entrance.take_back()  # of an attempt that was killed
    tell("maintenance mode: Pacemaker touches no service any more")
    other_manager.set_option("maintenance-mode", "true")
    if not theirs.first:
        other_manager.set_option(BEGUN, here)
    enabled, left, keeps = other_manager.enabled(), None, theirs.keeps_corosync
    begins = not theirs.first and not pacemaker_marks.are_in(theirs.document)
    try:
        if keeps:
            other_manager.mark(theirs.document)
        other_manager.wait_until_idle()
        # Who is still a member behind these writes has them.
        for finding in of_absent_nodes(
            _absent(theirs, other_manager.read_cib()) if keeps and begins else (), "Pacemaker"
        ):
            raise Failure(exit_codes.UNSAFE, finding.text, (finding.remedy,))
        entrance.put(_files(theirs, here))
        keep_engine(directories.state, "corosync" if keeps else "heartbeat")
        write_whole(directories.state / FROM_PACEMAKER, msgspec.json.encode(Notes(enabled)), 0o600)
        tell(f"stopping Pacemaker{'' if keeps else ' and Corosync'}; the services go on")
        left = other_manager.read_cib()
        other_manager.merge_status(handed_tickets.marking(handed_tickets.marks(left)))
        other_manager.stop(keeps_corosync=keeps)
        unit_settings.carry(theirs.settings)
        machine.claim()
        tell("starting Pacekeeper")
        service.enable()
        service.start()
    except BaseException:
        tell("that failed: Pacemaker is started again")
        _return(theirs.document, enabled, entrance.take_back, keeps_corosync=keeps)
        if left is not None:
            with suppress(Failure):  # what has failed before is what is to be told
                _bring_tickets_back(left)
                other_manager.merge_status(handed_tickets.marking(handed_tickets.former_marks(left)))
        if not theirs.first:
            other_manager.forget_option(BEGUN)
        if begins:
            # Nobody has come over: the cluster looks after its services again.
            other_manager.unmark()
            other_manager.set_option("maintenance-mode", options_of(theirs.document).get("maintenance-mode", "false"))
        raise
    entrance.keep()
    return left


def _files(theirs: Theirs, here: str) -> list[File]:
    if theirs.keeps_corosync:
        # The node that came first may have died since, and with it the only configuration that there was.
        ha_cf, brings_cib = ha_cf_on_corosync(), not ring_groups.with_ours(ring_groups.look())
    else:
        ha_cf = our_ha_cf(theirs.corosync, theirs.names, here, tuple(interfaces()))
        brings_cib = theirs.first in ("", here)
    authkeys = our_authkeys(theirs.key, theirs.corosync.cluster_name)
    files = [File("config", AUTHKEYS, authkeys.encode(), 0o600), File("config", HA_CF, ha_cf.encode(), 0o644)]
    files += cib_secrets.our_files(theirs.secrets)
    if brings_cib:
        # Read again: since then all has come to rest.
        files.append(File("state", "cib/cib.xml", our_cib(other_manager.read_cib()), 0o600))
    return files


def against_going_back(ours: Document, status: Status, directories: NodeDirectories) -> Iterator[Finding]:
    """What speaks against giving this machine back. Raises Failure."""
    yield from cib_secrets.against_going_back(cib_secrets.of_ours(directories))
    if status.engine == "corosync" and not _gone(ours):
        members = status.view.names if status.view is not None else ()
        yield from of_absent_nodes(set(voters(ours)) - {*members, status.node}, "Pacekeeper")


def _gone(ours: Document) -> set[str]:
    """The other nodes that are Pacemaker's, on a ring that both share. Raises Failure."""
    groups = ring_groups.look()
    others = [node for node in nodes(ours) if node.id not in ring_groups.with_ours(groups)]
    running = ring_groups.with_pacemaker(groups)
    found = {node.uname for node in others if node.id in running or OTHER_MANAGER in node.attributes}
    return found - {os.uname().nodename}


def notes(directories: NodeDirectories) -> Notes:
    """What was kept for the way back. Raises Failure where this machine has not come from Pacemaker."""
    try:
        return msgspec.json.decode((directories.state / FROM_PACEMAKER).read_bytes(), type=Notes)
    except (OSError, msgspec.MsgspecError):
        text = "this node was not taken over from Corosync and Pacemaker, so there is nothing to go back to"
        raise Failure(exit_codes.CONFIG, text) from None


def give_back(ours: Document, directories: NodeDirectories, tell: Tell, *, keeps_corosync: bool = False) -> list[str]:
    """Let this machine be a node of Pacemaker again, with our configuration, secrets and tickets. Raises Failure.

    Returns the nodes for which Pacemaker's marks stay, as they may still be ours.
    """
    enabled = notes(directories).enabled
    here = os.uname().nodename
    noted = next((noted_on(ours, node.id) for node in nodes(ours) if node.uname == here), {})
    cib_secrets.give_back(cib_secrets.of_ours(directories))
    tell("stopping Pacekeeper; the services go on")
    _stop(keeps_corosync=keeps_corosync)
    tell(f"starting {'' if keeps_corosync else 'Corosync and '}Pacemaker")
    _return(ours, enabled, lambda: _put_away(directories), keeps_corosync=keeps_corosync)
    theirs = other_manager.read_cib()
    staying = sorted(set(voters(ours)) - _gone(ours) - {here}) if keeps_corosync else []
    wanted = their_configuration(ours, theirs, is_marked=bool(staying))
    if _configuration(theirs) != _configuration(wanted):
        other_manager.replace_configuration(wanted)
    _bring_tickets_back(ours)
    for name, value in noted.items():
        other_manager.note(name, value)
    (directories.state / FROM_PACEMAKER).unlink()
    return staying


def _stop(*, keeps_corosync: bool) -> None:
    if keeps_corosync:
        service.run_program(["systemctl", "stop", service.UNIT], seconds=service.STOP_S_MAX)
    else:
        service.stop()


def _put_away(directories: NodeDirectories) -> None:
    """Corosync and its files are left as they are: they are Pacemaker's again."""
    (directories.config / HA_CF).rename(directories.config / f"{HA_CF}{REMOVED}")
    shutil.rmtree(directories.config / machines.DIRECTORY, ignore_errors=True)


def _bring_tickets_back(left: Document) -> None:
    other_manager.merge_status(handed_tickets.bringing(left, other_manager.read_cib()))


def _return(
    cib: Document, enabled: tuple[str, ...], put_files_away: Callable[[], None], *, keeps_corosync: bool
) -> None:
    """Everything as before: our node does not run, and theirs does."""
    try:
        _stop(keeps_corosync=keeps_corosync)
    finally:
        put_files_away()
        unit_settings.drop()
        unit_settings.leave_units(to_pacemaker=cib)
        service.enable(wanted=False)
        machine.release()
        other_manager.start(enabled)


def their_configuration(ours: Document, theirs: Document, *, is_marked: bool = False) -> Document:
    """Our configuration as Pacemaker is to have it: in maintenance, with its own options, and without what only we
    write. `is_marked`: some nodes of its ring are still ours."""
    document, own = ours.copy(), options_of(theirs)
    requests = [without_option(name) for name in (*OF_PACEMAKER, LAST_NODE_ID) if name in options_of(ours)]
    requests += [
        delete_node_attribute(node.id, mark)
        for node in nodes(ours)
        for mark in (OTHER_MANAGER, LEFT_RUNNING)
        if mark in node.attributes
    ]
    requests += [set_property(name, own[name]) for name in OF_PACEMAKER if name in own and name != BEGUN]
    if is_marked:
        requests.append(Request("modify", section="nodes", xml=pacemaker_marks.marking(ours)))
    apply_requests(document, [*requests, set_property("maintenance-mode", "true")])
    return document


def _configuration(document: Document) -> bytes:
    """The text without the version, to compare."""
    return document.to_disk_bytes().partition(b"<configuration")[2]
