"""The systemd class: units of any type. A name without a suffix means a service.

Units are found by their files in the directories of systemd.unit(5), so they can be listed and described without access
to systemd. `lrmd.systemd` runs their operations.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path

from ipc.agent_classes import KEEP_PARAMETER
from ipc.text.xml_escaping import escape_xml_text, quote_xml_attribute
from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch, entries, is_name, paths, read_text
from lrmd.messages import AgentName, OcfExit, Operation
from lrmd.systemd import drop_in

PATH_VARIABLE = "SYSTEMD_UNIT_PATH"
"""systemd's own variable. It replaces the default directories, or precedes them if it ends with a colon."""
TIMEOUT_VARIABLE = "OCF_RESKEY_CRM_meta_timeout"
"""The operation's timeout in milliseconds."""
INTERVAL_VARIABLE = "OCF_RESKEY_CRM_meta_interval"
GENERATED = "generator"
"""The name prefix of the directories that systemd's generators write at each boot."""

_USUAL = (
    "/etc/systemd/system.control", "/run/systemd/system.control", "/run/systemd/transient",
    "/run/systemd/generator.early", "/etc/systemd/system", "/run/systemd/system", "/run/systemd/generator",
    "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system", "/run/systemd/generator.late",
)  # fmt: skip
"""The default unit directories, in order of precedence."""
_LISTED = (".service", ".socket", ".target", ".mount", ".automount", ".timer", ".path")
_KINDS = (*_LISTED, ".swap", ".slice", ".scope", ".device")
_OF_PACKAGES = "lib/systemd/system"
_MODULE = "lrmd.systemd.operation"

_METADATA = """\
<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
<resource-agent name={name} version="1.0">
  <version>1.0</version>
  <longdesc lang="en">{long}</longdesc>
  <shortdesc lang="en">{short}</shortdesc>
  <parameters>
{parameters}  </parameters>
  <actions>
    <action name="start" timeout="100" />
    <action name="stop" timeout="100" />
    <action name="status" timeout="100" />
    <action name="monitor" timeout="100" interval="60" />
    <action name="meta-data" timeout="5" />
  </actions>
</resource-agent>
"""
"""The timeouts exceed systemd's own default of 90 seconds for a start or stop."""
_PARAMETER = """\
    <parameter name="{0}" unique="0" required="0">
      <longdesc lang="en">{2}</longdesc>
      <shortdesc lang="en">{1}</shortdesc>
      <content type="string" />
    </parameter>
"""
_CHECKS = (
    ("check_url", "HTTP check", "An http or https URL on this node that must return a 2xx status."),
    (
        "check_tcp",
        "TCP check",
        "PORT or HOST:PORT on this node, or several separated by commas. Each must send data or close the connection.",
    ),
    ("check_command", "Check command", "A command that must exit with 0. It runs as root, without a shell."),
    ("check_timeout", "Check timeout", "The seconds for which a monitor repeats a failing check. The default is 20."),
)
"""The name, summary and description of each parameter of `lrmd.systemd.service_check`."""
_KEEP = (
    KEEP_PARAMETER,
    "Keep leftover processes",
    "If true, processes may outlive the unit. The default is true only for units such as ssh, cron and libvirtd.",
)


class SystemdClass:
    """systemd units as cluster resources."""

    def __init__(self, base: Mapping[str, str], environ: Mapping[str, str]) -> None:
        """Set up the `systemd` resource class.

        `base` is the environment common to all agents, and `environ` is the executor's environment.
        """
        self._base = base
        given = environ.get(PATH_VARIABLE, "")
        usual = [Path(each) for each in _USUAL] if not given or given.endswith(":") else []
        self.directories = [*paths(given), *usual]

    def find(self, _provider: str = "") -> Iterator[AgentName]:
        """Yield the names of the systemd units that can be started.

        The `.service` suffix is omitted, and template names end with `@`.
        """
        seen: set[str] = set()
        for directory in self.directories:
            for path in entries(directory):
                if path.name not in seen and path.suffix in _LISTED and is_name(path.name) and not _is_masked(path):
                    yield AgentName("systemd", "", path.name.removesuffix(".service"))
                seen.add(path.name)

    def has(self, name: str) -> bool:
        """Whether there is a file for a unit of this name."""
        return self.file(unit_name(name)) is not None

    def is_masked(self, name: str) -> bool:
        path = self.file(unit_name(name))
        return path is not None and _is_masked(path)

    def is_masked_by_package(self, name: str) -> bool:
        """Return whether a package masks the unit, which means that its init script is not needed under systemd."""
        path = self.file(unit_name(name))
        return path is not None and _is_masked(path) and path.parent.match(_OF_PACKAGES)

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        agent, action = operation.agent, "monitor" if operation.action == "status" else operation.action
        unit = unit_name(agent.type)
        if action == "meta-data":
            return ImmediateResult(OcfExit.OK, self._metadata(agent, unit))
        if action not in ("start", "stop", "monitor", "reload"):
            return ImmediateResult(OcfExit.UNIMPLEMENTED)
        if not is_name(unit):
            raise AgentNotFound(agent, "this is not a valid systemd unit name")
        if not drop_in.UNITS.is_dir():  # the test of sd_booted(3)
            if action == "stop":
                return ImmediateResult(OcfExit.OK)  # Without systemd, no unit can be running.
            raise AgentNotFound(agent, f"systemd is not running on this node (process 1 is {_process_1()})")
        return self.launch(operation, action, unit)

    def launch(self, operation: Operation, action: str, unit: str, *script: str) -> Launch:
        """Return the command that starts, stops, reloads or monitors a unit, with its init script if it has one."""
        # A probe only asks whether the unit runs, and a stop must work with invalid parameters.
        is_checked = not script and (action == "start" or (action == "monitor" and operation.interval_ms > 0))
        names = [KEEP_PARAMETER, *(name for name, _, _ in _CHECKS if is_checked)]
        environment = {
            **self._base,
            **{f"OCF_RESKEY_{name}": value for name in names if (value := operation.parameters.get(name))},
            TIMEOUT_VARIABLE: str(operation.timeout_ms),
            INTERVAL_VARIABLE: str(operation.interval_ms),
        }
        return Launch((_MODULE, action, unit, *script), environment, module=_MODULE, standard="systemd")

    def _metadata(self, agent: AgentName, unit: str) -> str:
        path = self.file(unit)
        if path is None:
            raise AgentNotFound(agent, f"there is no unit {unit} on this node")
        if _is_masked(path):
            raise AgentNotFound(agent, f"the unit is masked by {path}")
        said = _description(read_text(path)) or unit
        return _METADATA.format(
            name=quote_xml_attribute(agent.type),
            parameters="".join(_PARAMETER.format(*each) for each in (*_CHECKS, _KEEP)),
            long=escape_xml_text(said),
            short=escape_xml_text(f"systemd unit {unit}"),
        )

    def file(self, unit: str) -> Path | None:
        """Return the path of a unit's file or of its template, or None."""
        before, at, instance = unit.partition("@")
        names = [unit, f"{before}@{Path(instance).suffix}"] if at else [unit]
        found = (each / name for name in names if is_name(name) for each in self.directories)
        return next((path for path in found if path.exists()), None)


def unit_name(name: str) -> str:
    """Return a unit's full name, appending `.service` if it has no type suffix."""
    return name if name.endswith(_KINDS) else f"{name}.service"


def _is_masked(path: Path) -> bool:
    """Return whether a unit file masks its unit, because it is empty or a link to /dev/null."""
    try:
        return path.stat().st_size == 0 and not path.is_dir()
    except OSError:
        return False


def _description(text: str) -> str:
    lines = (line.partition("=") for line in text.splitlines())
    return next((value.strip() for key, _, value in lines if key.strip() == "Description"), "")


def _process_1() -> str:
    return read_text(Path("/proc/1/comm")).strip() or "not known"
