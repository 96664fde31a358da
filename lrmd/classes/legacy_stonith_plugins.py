"""Runs the legacy STONITH plugins of cluster-glue (`external/ipmi`, `apcmaster`) as fence agents.

The `stonith` command runs the plugin. Parameters are passed in its environment, which other users cannot read. The
plugin's meta-data is converted to the fence agent format.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path

from ipc.system.linux_distribution import STONITH_PLUGIN_DIRECTORIES
from lrmd.agent_environment import device_parameters
from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch, entries, executable, executables, is_name
from lrmd.messages import AgentName, OcfExit, Operation

DIRECTORY = next(filter(Path.is_dir, map(Path, STONITH_PLUGIN_DIRECTORIES)), Path(STONITH_PLUGIN_DIRECTORIES[-1]))
PACKAGE = "cluster-glue"
EXTERNAL = "external/"
_NO_DEVICES = ("external", "rhcs")
"""Plugin libraries that only wrap external scripts or fence agents, and are not devices themselves."""
_QUERY_OPTIONS = {"monitor": "-S", "status": "-S", "list": "-l"}
_SWITCHES = {"reboot": "reset", "reset": "reset", "off": "off", "poweroff": "off", "on": "on", "poweron": "on"}
_LOG_TO_STDERR = {"HA_LOGD": "no", "HA_LOGFILE": "/dev/stderr"}
"""Plugins report errors only to their log, so direct the log to standard error."""
_PLUG = (
    '<parameter name="plug" unique="0" required="0"><content type="string"/>'
    '<shortdesc lang="en">The node to fence, set by the cluster</shortdesc></parameter>'
)
_ACTIONS = "".join(f'<action name="{name}" timeout="20"/>' for name in ("on", "off", "reboot", "list"))
_DESCRIBE = (
    '"$0" -t "$1" -m | sed '
    f"-e 's|<parameters>|&{_PLUG}|' "
    f"-e 's|<actions>|&{_ACTIONS}|' "
    # A plugin's status action reports on the device, not on a node.
    """-e '/<action name="status"/d'"""
)


class ClassicPlugins:
    """Finds legacy STONITH plugins by their files, without running any command, and builds their command lines."""

    def __init__(self, base: Mapping[str, str], commands: list[Path], directory: Path = DIRECTORY) -> None:
        """Set up the lookup of legacy STONITH plugins.

        `base` is the environment common to all agents. `commands` lists the directories to search for the `stonith`
        program.
        """
        self._base = base
        self._commands = commands
        self._directory = directory

    def find(self) -> Iterator[AgentName]:
        """Yield the installed plugins."""
        for name in executables(self._directory / "external"):
            yield AgentName("stonith", "", EXTERNAL + name)
        for file in entries(self._directory / "stonith2"):
            if file.suffix == ".so" and file.stem not in _NO_DEVICES:
                yield AgentName("stonith", "", file.stem)

    def prepare(self, operation: Operation, action: str) -> Launch | ImmediateResult:
        """Return the plugin command for a fence agent action, or an error result. May raise `AgentNotFound`."""
        agent, parameters = operation.agent, device_parameters(operation.parameters)
        command = self._command(agent)
        if action == "metadata":
            return Launch(("/bin/sh", "-c", _DESCRIBE, command, agent.type), dict(self._base))
        if action in _QUERY_OPTIONS:
            what = [_QUERY_OPTIONS[action]]
        elif action in _SWITCHES:
            node = parameters.pop("plug", "") or parameters.get("nodename", "")
            if not node:
                return ImmediateResult(OcfExit.ARGS)
            what = ["-T", _SWITCHES[action], node]
        else:
            return ImmediateResult(OcfExit.UNIMPLEMENTED)
        given = {name: value for name, value in parameters.items() if "=" not in name}
        return Launch((command, "-t", agent.type, "-E", *what), {**self._base, **_LOG_TO_STDERR, **given})

    def _command(self, agent: AgentName) -> str:
        external = agent.type.startswith(EXTERNAL)
        name = agent.type.removeprefix(EXTERNAL)
        if not is_name(name):
            raise AgentNotFound(agent, "expected a fence agent (fence_*) or a plugin such as external/ipmi")
        command = next((each / "stonith" for each in self._commands if (each / "stonith").is_file()), None)
        if command is None:
            text = f"this is not a fence agent (fence_*). To use a legacy STONITH plugin, install the package {PACKAGE}"
            raise AgentNotFound(agent, text)
        file = self._directory / "external" / name if external else self._directory / "stonith2" / f"{name}.so"
        if not is_name(file.name) or not file.is_file() or (name in _NO_DEVICES and not external):
            raise AgentNotFound(agent, f"this is not a fence agent (fence_*), and {PACKAGE} has no such plugin: {file}")
        return executable(agent, command)
