"""Toolkit for resource agents in Python. It derives metadata and validation from declared parameters and actions.

It follows the Open Cluster Framework resource agent API 1.1 (actions, exit codes, metadata) and reads the environment
that Pacemaker provides (OCF_RESKEY_*, OCF_RESKEY_CRM_meta_*, OCF_EXIT_REASON_PREFIX).
"""

import os
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import IntEnum
from pathlib import Path
from typing import Literal, NoReturn

from ipc.text.integer_parsing import is_number
from ipc.text.xml_escaping import escape_xml_text, quote_xml_attribute
from ipc.tool_error import Failure

_DEFAULT_STATE_DIRECTORY = "/run/resource-agents"


class Exit(IntEnum):
    """The exit codes of the OCF resource agent API."""

    OK = 0
    GENERIC = 1
    ARGS = 2
    UNIMPLEMENTED = 3
    PERMISSION = 4
    NOT_INSTALLED = 5
    NOT_CONFIGURED = 6
    NOT_RUNNING = 7
    RUNNING_PROMOTED = 8
    FAILED_PROMOTED = 9


class AgentError(Exception):
    """The failure of an action, with its exit code and the exit reason to show in the cluster status."""

    def __init__(self, code: Exit, reason: str) -> None:
        super().__init__(reason)
        self.code = code
        self.reason = reason


def fail(code: Exit, reason: str) -> NoReturn:
    """Abort the action with an exit code and an exit reason."""
    raise AgentError(code, reason)


@dataclass(frozen=True, slots=True)
class Parameter:
    """The declaration of an agent parameter (instance attribute)."""

    name: str
    short: str
    long: str
    kind: Literal["string", "integer", "boolean"] = "string"
    default: str | None = None
    required: bool = False
    unique: bool = False
    former: str = ""
    """A deprecated name for the parameter, which is used if the current name is not set."""
    reloadable: bool = False
    """Whether a change takes effect without a restart.

    The cluster then calls reload-agent, if the agent supports it.
    """


@dataclass(frozen=True, slots=True)
class Action:
    """The declaration of an action, with its recommended timeout and interval in seconds."""

    name: str
    timeout_s: int
    interval_s: int | None = None
    depth: int | None = None


class Call:
    """One invocation of an agent, giving access to its parameters and to the cluster's meta attributes."""

    def __init__(
        self, parameters: Mapping[str, Parameter], environ: Mapping[str, str], *, tolerant: bool = False
    ) -> None:
        """Create an agent invocation from the declared parameters and the environment.

        If `tolerant` is true, an invalid integer or boolean falls back to the parameter's default.
        """
        self._parameters = parameters
        self._environ = environ
        self.tolerant = tolerant

    def warn(self, text: str) -> None:
        """Report a problem that does not fail the action."""
        sys.stderr.write(f"{text}\n")

    def strict(self) -> Call:
        """Return a copy of this agent invocation in which an invalid parameter value raises an error, as it does during
        a start.

        A tolerant invocation would use the parameter's default instead.
        """
        return Call(self._parameters, self._environ)

    def text(self, name: str) -> str:
        """Return a parameter's value, or its default if it is not set, or "" if it has no default."""
        declared = self._parameters[name]
        value = self._environ.get(f"OCF_RESKEY_{name}")
        if not value and declared.former:
            value = self._environ.get(f"OCF_RESKEY_{declared.former}", value)
        return value if value is not None else declared.default or ""

    def is_set(self, name: str) -> bool:
        """Return whether the configuration gives a parameter a value."""
        return bool(self._environ.get(f"OCF_RESKEY_{name}"))

    def number(self, name: str) -> int:
        """Return a parameter as an integer. Raise AgentError if the value is invalid."""
        value = self.text(name)
        try:
            return int(value)
        except ValueError:
            default = self._parameters[name].default
            if self.tolerant and default:
                return int(default)
            fail(Exit.NOT_CONFIGURED, f"parameter {name}: {value!r} is not a whole number")

    def flag(self, name: str) -> bool:
        """Return a parameter as a boolean, accepting the OCF spellings. Raise AgentError if the value is invalid."""
        return self.boolean(name, self.text(name))

    def boolean(self, name: str, text: str) -> bool:
        """Like `flag`, but interpret `text`, which is a part of the parameter's value."""
        value = text.lower()
        default = self._parameters[name].default if self.tolerant else None
        for each in (value, default or value):
            if each in ("yes", "true", "1", "on", "y"):
                return True
            if each in ("no", "false", "0", "off", "n", ""):
                return False
        fail(Exit.NOT_CONFIGURED, f"parameter {name}: {value!r} is not a boolean (true or false)")

    def meta(self, name: str) -> str:
        """Return a meta attribute such as `clone_max` or `interval`, or "" if it is not set."""
        return self._environ.get(f"OCF_RESKEY_CRM_meta_{name}", "")

    @property
    def instance(self) -> str:
        """The resource id. For a globally unique clone, it includes the instance number."""
        return self._environ.get("OCF_RESOURCE_INSTANCE") or "default"

    @property
    def is_probe(self) -> bool:
        """Whether the call is a probe: a non-recurring monitor that discovers the resource's current state."""
        return self.meta("name") in ("", "monitor") and self.meta("interval") in ("", "0")

    @property
    def limit_s(self) -> float:
        """The action's timeout in seconds, or 20 if the cluster does not supply one."""
        value = self.meta("timeout")
        return int(value) / 1000 if is_number(value) else 20.0

    @property
    def check_level(self) -> int:
        """The depth of the monitor, from OCF_CHECK_LEVEL."""
        value = self._environ.get("OCF_CHECK_LEVEL") or self._environ.get("OCF_RESKEY_OCF_CHECK_LEVEL") or "0"
        return int(value) if is_number(value) else 0

    @property
    def state_directory(self) -> Path:
        """The directory for state files, which is cleared at boot."""
        return Path(self._environ.get("HA_RSCTMP") or _DEFAULT_STATE_DIRECTORY)

    @property
    def run_directory(self) -> Path:
        """The directory for pid files."""
        return Path(self._environ.get("HA_VARRUN") or "/run")

    def check(self) -> None:
        """Raise AgentError if a required parameter is missing or a value has the wrong type."""
        for parameter in self._parameters.values():
            if parameter.required and not self.text(parameter.name):
                fail(Exit.NOT_CONFIGURED, f"parameter {parameter.name} is required")
            if parameter.kind == "integer" and self.text(parameter.name):
                self.number(parameter.name)
            elif parameter.kind == "boolean":
                self.flag(parameter.name)


class _Inspection(Call):
    """A call that only validates parameters, and collects its warnings."""

    def __init__(self, parameters: Mapping[str, Parameter], environ: Mapping[str, str]) -> None:
        super().__init__(parameters, environ)
        self.warnings: list[str] = []

    def warn(self, text: str) -> None:
        self.warnings.append(text)


Handler = Callable[[Call], Exit]


@dataclass(frozen=True, slots=True)
class Agent:
    """The declaration of a resource agent.

    `handlers` maps action names to functions. The meta-data and validate-all actions are provided automatically.
    """

    name: str
    version: str
    short: str
    long: str
    parameters: Sequence[Parameter]
    actions: Sequence[Action]
    handlers: Mapping[str, Handler]
    validate: Callable[[Call], None] = field(default=lambda _: None)
    """A function that raises AgentError for parameter values that are invalid on every node.

    The shell and the console also call it before a commit, so it must not examine or change the machine.
    """
    tolerant: bool = False
    """Whether stop and probe skip validation, so that their handlers may receive invalid values.

    A stop that failed because of an invalid value would get the node fenced.
    """

    def run(self, action: str, environ: Mapping[str, str]) -> int:
        """Perform an action and return its exit code. On failure, write the exit reason to standard error."""
        if action == "meta-data":
            sys.stdout.write(self.metadata())
            return Exit.OK
        if action in ("usage", "help"):
            sys.stdout.write(self.usage())
            return Exit.OK
        handler = self.handlers.get("monitor" if action == "status" else action)
        if handler is None and action != "validate-all":
            sys.stderr.write(self.usage())
            return Exit.UNIMPLEMENTED
        parameters = {parameter.name: parameter for parameter in self.parameters}
        call = Call(parameters, environ)
        if self.tolerant and (action == "stop" or (action in ("monitor", "status") and call.is_probe)):
            call = Call(parameters, environ, tolerant=True)
        try:
            if not call.tolerant:
                call.check()
                self.validate(call)
            return handler(call) if handler is not None else Exit.OK
        except AgentError as error:
            code, reason = error.code, error.reason
        except OSError as error:
            code, reason = Exit.GENERIC, str(error)
        except Failure as error:  # For example, a program could not be run.
            code, reason = Exit.GENERIC, ": ".join((error.text, *error.details[:1]))
        prefix = environ.get("OCF_EXIT_REASON_PREFIX") or "ocf-exit-reason:"
        sys.stderr.write(f"{prefix}{reason}\n")
        return code

    def check_values(self, values: Mapping[str, str]) -> list[str]:
        """Validate parameter values as a start does, and return the warnings. Raise AgentError if one is invalid."""
        environ = {f"OCF_RESKEY_{name}": value for name, value in values.items()}
        call = _Inspection({parameter.name: parameter for parameter in self.parameters}, environ)
        call.check()
        self.validate(call)
        return call.warnings

    def usage(self) -> str:
        """Return the one-line usage message."""
        names = [*(action.name for action in self.actions), "usage"]
        return f"usage: {self.name} {{{'|'.join(dict.fromkeys(names))}}}\n"

    def metadata(self) -> str:
        """Return the agent's OCF metadata as XML."""
        parameters = "\n".join(_parameter_xml(parameter) for parameter in self.parameters)
        actions = "\n".join(_action_xml(action) for action in self.actions)
        return f"""\
<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
<resource-agent name={quote_xml_attribute(self.name)} version={quote_xml_attribute(self.version)}>
<version>1.0</version>

<longdesc lang="en">
{escape_xml_text(self.long)}
</longdesc>
<shortdesc lang="en">{escape_xml_text(self.short)}</shortdesc>

<parameters>
{parameters}
</parameters>

<actions>
{actions}
</actions>
</resource-agent>
"""


def main(agent: Agent, argv: Sequence[str]) -> int:
    """Run an agent from the command line, whose only argument is the action. Return the exit code."""
    if len(argv) != 2:
        sys.stderr.write(agent.usage())
        return Exit.ARGS
    return agent.run(argv[1], os.environ)


def _parameter_xml(parameter: Parameter) -> str:
    default = f" default={quote_xml_attribute(parameter.default)}" if parameter.default is not None else ""
    reloadable = ' reloadable="1"' if parameter.reloadable else ""
    flags = f'unique="{int(parameter.unique)}" required="{int(parameter.required)}"{reloadable}'
    return f"""\
<parameter name={quote_xml_attribute(parameter.name)} {flags}>
<longdesc lang="en">
{escape_xml_text(parameter.long)}
</longdesc>
<shortdesc lang="en">{escape_xml_text(parameter.short)}</shortdesc>
<content type="{parameter.kind}"{default} />
</parameter>"""


def _action_xml(action: Action) -> str:
    interval = f' interval="{action.interval_s}s"' if action.interval_s is not None else ""
    depth = f' depth="{action.depth}"' if action.depth is not None else ""
    return f'<action name="{action.name}" timeout="{action.timeout_s}s"{interval}{depth} />'
