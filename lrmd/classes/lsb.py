"""The lsb class: init scripts in PACEKEEPER_LSB_DIRS (a colon-separated list) or the system's init.d."""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from ipc.system.linux_distribution import this_family
from ipc.text.xml_escaping import escape_xml_text, quote_xml_attribute
from lrmd.classes.agent_class import (
    AgentNotFound,
    ImmediateResult,
    Launch,
    executable,
    executables,
    is_name,
    paths,
    read_text,
)
from lrmd.classes.systemd import GENERATED, SystemdClass
from lrmd.classes.systemd_redirect import DESPITE_MASK, WITHOUT_REDIRECT, SystemdRedirect, detect_redirect, unit_of
from lrmd.messages import AgentName, OcfExit, Operation
from lrmd.systemd import drop_in

LSB_VARIABLE = "PACEKEEPER_LSB_DIRS"
BUS = Path("/run/dbus/system_bus_socket")
STARTED_ON_DEMAND = ("nfs-common",)
"""Masked scripts whose daemons systemd starts with the NFS server. Many haresources files list them."""

_OF_UNITS = {"start": "start", "stop": "stop", "status": "monitor", "reload": "reload"}
"""Maps init script actions to the corresponding unit operations."""


def init_directories(environ: Mapping[str, str]) -> list[Path]:
    """Return the directories to search for init scripts, in order of precedence."""
    return [*paths(environ.get(LSB_VARIABLE)), *map(Path, this_family().init_scripts)]


class Scripts:
    """Finds and runs the init-style scripts in a list of directories.

    If a script merely redirects to systemd, the corresponding systemd unit is controlled instead.
    """

    def __init__(self, directories: Sequence[Path], base: Mapping[str, str], environ: Mapping[str, str]) -> None:
        """Set up the lookup of scripts in `directories`.

        `base` is the environment common to all agents, and `environ` is the executor's environment.
        """
        self._directories = directories
        self._base = base
        self._units = SystemdClass(base, environ)

    def has(self, name: str) -> bool:
        """Whether there is a script of this name."""
        return self._script(name) is not None

    def redirects_to_systemd(self, name: str) -> bool:
        """Return whether the named script exists and redirects to systemd."""
        return self._handover(self._script(name)).hands_over

    def has_own_unit(self, name: str) -> bool:
        """Return whether an init script redirects to a native systemd unit.

        Such a service can be monitored through systemd, without the script's `status` action.
        """
        unit = self._units.file(unit_of(name))
        return unit is not None and not unit.parent.name.startswith(GENERATED) and self.redirects_to_systemd(name)

    def run(self, operation: Operation, arguments: Sequence[str] = ()) -> Launch | ImmediateResult:
        """Return the command or immediate result for an operation. May raise `AgentNotFound`.

        The script receives `arguments` followed by the action.
        """
        agent = operation.agent
        path, unit = self._script(agent.type), unit_of(agent.type)
        action = "status" if operation.action == "monitor" else operation.action
        if path is None:
            if (
                action in ("stop", "status")
                and is_name(unit)
                and (drop_in.is_there(unit) or drop_in.recorded_units(unit))
            ):
                # An update removed the running service's script.
                return self._units.launch(operation, _OF_UNITS[action], unit)
            raise AgentNotFound(agent, f"not found in {', '.join(str(each) for each in self._directories)}")
        if action == "meta-data":
            return ImmediateResult(OcfExit.OK, metadata(agent.type, read_text(path), agent.standard))
        if action not in (*_OF_UNITS, "restart"):
            return ImmediateResult(OcfExit.UNIMPLEMENTED)
        script, found = executable(agent, path), self._handover(path)
        if found.asks and self._units.is_masked_by_package(unit):
            if action not in ("stop", "status") and agent.type not in STARTED_ON_DEMAND:
                raise AgentNotFound(agent, f"the script does nothing under systemd, because its package masks {unit}")
            return ImmediateResult(OcfExit.UNIMPLEMENTED if action == "status" else OcfExit.OK)
        hands_over = found.hands_over and not arguments  # The libraries treat the first argument as the action.
        if hands_over and action in _OF_UNITS and has_bus():
            return self._units.launch(operation, _OF_UNITS[action], unit, script)
        if action == "reload" and not hands_over and "reload" not in read_text(path):
            return ImmediateResult(OcfExit.UNIMPLEMENTED)  # Many scripts silently ignore an unknown action.
        environment = dict(self._base)
        if found.asks and self._units.is_masked(unit):
            if action not in ("stop", "status"):
                raise AgentNotFound(
                    agent, f"the script cannot run while {unit} is masked. Run `systemctl unmask {shlex.quote(unit)}`"
                )
            environment |= DESPITE_MASK
        elif hands_over and action == "status":
            environment |= WITHOUT_REDIRECT
        return Launch((script, *arguments, action), environment, standard=agent.standard)

    def _handover(self, path: Path | None) -> SystemdRedirect:
        if path is None or not drop_in.UNITS.is_dir():
            return SystemdRedirect(asks=False, hands_over=False)
        return detect_redirect(path, self._base)

    def _script(self, name: str) -> Path | None:
        found = (each / name for each in self._directories if is_name(name) and (each / name).is_file())
        return next(found, None)


class LsbClass(Scripts):
    """LSB init scripts, which take the action as their only argument and have no parameters."""

    def __init__(self, base: Mapping[str, str], environ: Mapping[str, str]) -> None:
        """Set up the `lsb` resource class.

        `base` is the environment common to all agents, and `environ` is the executor's environment.
        """
        super().__init__(init_directories(environ), base, environ)

    def find(self, _provider: str = "") -> Iterator[AgentName]:
        """Yield all init scripts."""
        for directory in self._directories:
            yield from (AgentName("lsb", "", each) for each in executables(directory))

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        return self.run(operation)


def has_bus() -> bool:
    """Return whether this node has a D-Bus system bus.

    Init scripts that redirect to systemd still work on a node that has none.
    """
    return BUS.exists()


# Scripts have no meta-data, so it is generated from their LSB comment header, if any.


_BEGIN = "### BEGIN INIT INFO"
_END = "### END INIT INFO"
_MAX_HEADER_LINES = 200

_ACTIONS = """\
    <action name="start" timeout="15" />
    <action name="stop" timeout="15" />
    <action name="status" timeout="15" />
    <action name="restart" timeout="15" />
    <action name="force-reload" timeout="15" />
    <action name="monitor" timeout="15" interval="15" />
    <action name="meta-data" timeout="5" />
"""


def read_header(script: str) -> dict[str, str]:
    """Parse a script's LSB header into a dictionary of keywords, joining continuation lines."""
    values: dict[str, str] = {}
    keyword = ""
    inside = False
    for line in script.splitlines()[:_MAX_HEADER_LINES]:
        if line.startswith(_BEGIN):
            inside = True
        elif line.startswith(_END):
            break
        elif inside and line.startswith("#"):
            if line.startswith(("#  ", "#\t")) and keyword:
                values[keyword] = f"{values[keyword]} {line[1:].strip()}".strip()
            elif ":" in line:
                keyword, _, value = line[1:].strip().partition(":")
                values[keyword] = value.strip()
    return values


def metadata(name: str, script: str, standard: str) -> str:
    """Return OCF meta-data XML for an init script or a Heartbeat version 1 resource script."""
    header = read_header(script)
    short = header.get("Short-Description", name)
    long = header.get("Description", short)
    version = "1.0" if standard == "lsb" else "0.1"
    return f"""\
<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
<resource-agent name={quote_xml_attribute(name)} version="{version}">
  <version>1.0</version>
  <longdesc lang="en">{escape_xml_text(long)}</longdesc>
  <shortdesc lang="en">{escape_xml_text(short)}</shortdesc>
  <parameters>
  </parameters>
  <actions>
{_ACTIONS}  </actions>
</resource-agent>
"""
