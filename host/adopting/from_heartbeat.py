"""The steps from a classic Heartbeat to Pacekeeper on one machine, and back, while services run on.

Heartbeat has no maintenance mode, and takes over from a node that falls silent. So the node that runs nothing goes
first: it may take leave as usual. When the other one follows, nobody is left who would take anything over.
The configuration that the first node begins with is in maintenance mode, and marks the others as nodes on which another
manager runs: until all have come, Pacekeeper starts nothing (`crmd.recorded.other_manager`).
"""

from __future__ import annotations

import os
import re
import shutil
import socket
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

import msgspec

from cib.document import Document
from cib.operations import apply_requests
from cib.typed.initial import empty_document
from crmd.classic.files import HaCfUnusable, read_plan
from crmd.classic.plan import ImportPlan, PlannedPreference
from crmd.classic.to_cib import ImportRefused, requests
from heartbeat.addresses import is_loopback, on_device, zone_of
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf, read_ha_cf
from heartbeat.config.links import Ucast
from host.adopting import heartbeat_here, unit_settings
from host.adopting.converting import our_cib
from host.joining import service
from host.joining.machine import addresses_of, interfaces
from host.joining.messages import File, Finding
from host.joining.node_files import AUTHKEYS, FROM_HEARTBEAT, HA_CF, JoinFiles
from host.joining.node_removal import put_away
from host.placing import machine
from ipc import exit_codes
from ipc.directories import NodeDirectories
from ipc.problems import render
from manage.ground.failure import Failure
from manage.ground.whole_files import write_whole

_HARESOURCES = "haresources"
_FILES = {HA_CF: 0o644, AUTHKEYS: 0o600, _HARESOURCES: 0o644}
_CRM = re.compile(r"^\s*(?:crm|pacemaker)\s+(?!(?:no|off|false|0|none|n)\b)\w+", re.MULTILINE | re.IGNORECASE)
_CONNECT_S = 2.0
Tell = Callable[[str], None]


class Classic(msgspec.Struct, frozen=True):
    """A cluster of Heartbeat, as this machine sees it."""

    config: HaConfig
    is_led_by_pacemaker: bool
    plan: ImportPlan
    held: str
    """Which services run here, in Heartbeat's word."""
    active: tuple[str, ...]
    """The other nodes on which Heartbeat runs."""
    is_begun: bool
    """Whether another node has come over already."""

    @property
    def others(self) -> tuple[str, ...]:
        """All nodes but this one."""
        return tuple(node for node in self.config.nodes if node != os.uname().nodename)

    def runs(self, *, here: bool) -> bool:
        """Whether any service runs on this node, or on another one."""
        here_by_kind = {
            heartbeat_here.LOCAL: self.held in (heartbeat_here.LOCAL, heartbeat_here.ALL),
            heartbeat_here.FOREIGN: self.held in (heartbeat_here.FOREIGN, heartbeat_here.ALL),
        }
        kinds = {heartbeat_here.LOCAL if self._is_own(line) else heartbeat_here.FOREIGN for line in self._lines()}
        return any(here_by_kind[kind] == here for kind in kinds)

    def _lines(self) -> Iterator[PlannedPreference]:
        return (each for each in self.plan.constraints if isinstance(each, PlannedPreference))

    def _is_own(self, line: PlannedPreference) -> bool:
        return line.node == os.uname().nodename


class _Notes(msgspec.Struct, frozen=True):
    at_boot: bool
    files: dict[str, bytes]
    """The classic files as they were."""


def look(directories: NodeDirectories) -> Classic:
    """Read all that is needed. Raises Failure."""
    here, path = os.uname().nodename, directories.config / HA_CF
    read = read_ha_cf(path, here)
    if read.config is None:
        errors = tuple(f"  {render(problem)}" for problem in read.problems if problem.severity == "error")
        raise Failure(exit_codes.CONFIG, "Pacekeeper can't take ha.cf as it is; nothing was changed", errors)
    try:
        plan = read_plan(directories.config, read.config.for_import())
    except (HaCfUnusable, ImportRefused) as error:
        lines = tuple(f"  {line}" for line in str(error).splitlines())
        raise Failure(
            exit_codes.CONFIG, "Pacekeeper can't take haresources as it is; nothing was changed", lines
        ) from None
    others = [node for node in read.config.nodes if node != here]
    return Classic(
        config=read.config,
        is_led_by_pacemaker=_CRM.search(path.read_text(encoding="utf-8", errors="replace")) is not None,
        plan=plan or _without_services(read.config),
        held=heartbeat_here.held(),
        # One that has just come over counts as active with Heartbeat for a while.
        active=tuple(
            node for node in others if heartbeat_here.is_active(node) and not _is_ours(_places_of(read.config, node))
        ),
        is_begun=_is_ours(_places(read.config, others)),
    )


def _without_services(config: HaConfig) -> ImportPlan:
    return ImportPlan(config.nodes, (), (), (), (("stonith-enabled", "true"),), "0", ())


def _places(config: HaConfig, others: list[str]) -> Iterator[tuple[str, int]]:
    """Where nodes of ours would take connections."""
    named = [on_device(link.address, link.device) for link in config.links if isinstance(link, Ucast)]
    for name in (*named, *others):
        yield from _places_of(config, name)


def _places_of(config: HaConfig, name: str) -> Iterator[tuple[str, int]]:
    """Where one would, by its name or an address."""
    own = {interface.address for interface in interfaces()}
    port = config.streamport or config.links[0].port
    for address in addresses_of(name):
        if address not in own and not is_loopback(address):
            yield on_device(address, zone_of(name) or config.links[0].device), port


def _is_ours(places: Iterable[tuple[str, int]]) -> bool:
    """Whether a node of ours is there."""
    return any(_answers(address, port) for address, port in places)


def _answers(address: str, port: int) -> bool:
    """Heartbeat takes no connections."""
    with suppress(OSError), socket.create_connection((address, port), timeout=_CONNECT_S):
        return True
    return False


def against(classic: Classic) -> Iterator[Finding]:
    """What speaks against letting this node come over now."""
    if classic.is_led_by_pacemaker:
        text = "ha.cf has Heartbeat run Pacemaker, whose services can't go on without it"
        yield Finding(text, "stop both on all nodes, and begin anew: docs/user/from-heartbeat.md")
    if classic.config.watchdog is not None:
        text = f"ha.cf names a watchdog ({classic.config.watchdog}), which resets this machine when Heartbeat ends"
        yield Finding(text, "take the line out on all nodes, and let Heartbeat read it: 'systemctl reload heartbeat'")
    if classic.held == heartbeat_here.CHANGING:
        yield Finding("Heartbeat is starting or moving services just now", "try again when it is done")
    elif classic.active and classic.runs(here=True):
        names = ", ".join(classic.active)
        if classic.runs(here=False):
            text = f"this node and {names} both run services, and would take over each other's"
            yield Finding(text, "have one run all: /usr/share/heartbeat/hb_standby on the other, which then goes first")
        else:
            yield Finding(f"this node runs the services, and {names} would take them over", f"begin on {names}")


def adopt(classic: Classic, directories: NodeDirectories, tell: Tell) -> None:
    """Let this machine be a node of ours. Raises Failure; then Heartbeat runs here as before."""
    entrance = JoinFiles(directories)
    entrance.take_back()  # of an attempt that was killed
    files = {name: (directories.config / name).read_bytes() for name in _FILES if (directories.config / name).exists()}
    notes = _Notes(heartbeat_here.starts_at_boot(), files)
    new = [File("config", name, content, _FILES[name]) for name, content in files.items()]
    if not classic.is_begun:
        new.append(File("state", "cib/cib.xml", first_cib(classic.plan), 0o600))
    settings = unit_settings.of_heartbeat(Document.from_bytes(first_cib(classic.plan)))
    is_ours = False  # whom the unit `heartbeat` starts and stops
    try:
        entrance.put(new)
        write_whole(directories.state / FROM_HEARTBEAT, msgspec.json.encode(notes), 0o600)
        tell("ending Heartbeat; the services go on")
        heartbeat_here.end(runs_services=classic.runs(here=True))
        is_ours = True
        unit_settings.carry(settings)
        machine.claim()
        tell("starting Pacekeeper")
        service.enable()
        service.start()
    except BaseException:
        tell("that failed: Heartbeat is started again")
        if is_ours:
            service.stop()
            _leave_systemd()
            service.enable(wanted=False)
            machine.release()
        entrance.take_back()
        heartbeat_here.start(notes.at_boot)
        raise
    for kept in entrance.keep():
        shutil.rmtree(kept)  # the same files are in their places


def _leave_systemd() -> None:
    unit_settings.drop()
    unit_settings.leave_units()


def first_cib(plan: ImportPlan) -> bytes:
    """What haresources says, in maintenance, with all nodes marked as not having come over."""
    document = empty_document()
    apply_requests(document, requests(plan))
    return our_cib(document)


def is_adopted(directories: NodeDirectories) -> bool:
    """Whether this node has come from Heartbeat."""
    return (directories.state / FROM_HEARTBEAT).exists()


def will_fence(directories: NodeDirectories) -> bool:
    """Whether the ha.cf that comes back has Heartbeat reset nodes that it does not hear."""
    found = parse_ha_cf(_kept(directories).files[HA_CF], directories.config / HA_CF, os.uname().nodename)
    return found.config is not None and bool(found.config.stonith)


def _kept(directories: NodeDirectories) -> _Notes:
    return msgspec.json.decode((directories.state / FROM_HEARTBEAT).read_bytes(), type=_Notes)


def give_back(directories: NodeDirectories, *, runs_services: bool, tell: Tell) -> None:
    """Let this machine be a node of Heartbeat again, with the files that it had. Raises Failure."""
    notes = _kept(directories)
    tell("stopping Pacekeeper; the services go on")
    service.stop()
    _leave_systemd()
    put_away(directories)
    for name, content in notes.files.items():
        write_whole(directories.config / name, content, _FILES[name])
    tell("starting Heartbeat")
    heartbeat_here.start(notes.at_boot)
    if runs_services:
        tell("it waits for other nodes (initdead in ha.cf), and takes the services for its own then")
        heartbeat_here.wait_until_it_holds(heartbeat_here.ALL)
    (directories.state / FROM_HEARTBEAT).unlink()
