"""Emulate `pacemaker-schedulerd metadata` and the same command of Pacemaker's other daemons.

crmsh and pcs use these commands to discover options. `pacemaker-schedulerd` lists all cluster properties,
`pacemaker-fenced` lists the fence device parameters, and the others list nothing.
"""

from __future__ import annotations

from collections.abc import Sequence

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.catalogue.device_parameters import DEVICE_PARAMETERS
from cib.catalogue.option_definition import Setting
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from ipc.version import VERSION
from manage.common.option_parser import VERSION_LINE, UsageError
from manage.common.xml_result import XmlTag

_KINDS = {"boolean": "boolean", "select": "select", "integer": "integer", "percentage": "percentage"}
"""The parameter types that crmsh and pcs understand. All other types are reported as strings."""


def main_based(argv: list[str] | None = None) -> int:
    """Run `pacemaker-based`."""
    return _run("pacemaker-based", (), argv)


def main_controld(argv: list[str] | None = None) -> int:
    """Run `pacemaker-controld`."""
    return _run("pacemaker-controld", (), argv)


def main_schedulerd(argv: list[str] | None = None) -> int:
    """Run `pacemaker-schedulerd`."""
    return _run("pacemaker-schedulerd", [each for each in CLUSTER_OPTIONS if not each.private], argv)


def main_fenced(argv: list[str] | None = None) -> int:
    """Run `pacemaker-fenced`."""
    return _run("pacemaker-fenced", DEVICE_PARAMETERS, argv)


def _run(name: str, settings: Sequence[Setting], argv: list[str] | None) -> int:
    tool = Tool(name, "print the option metadata that crmsh and pcs expect from the Pacemaker daemon of this name",
                (), usage="metadata|version",
                formats=("text",), words=True)  # fmt: skip

    def answer(call: ToolCall) -> int:
        if call.given.words == ["version"]:
            call.write(f"CRM Version: {VERSION_LINE.removeprefix('Pacemaker ')}")  # crmsh reads the third word
            return exit_codes.OK
        if call.given.words != ["metadata"]:
            raise UsageError("only 'metadata' and 'version' are supported; to start this node, run 'heartbeat start'")
        call.write('<?xml version="1.0"?>\n' + "\n".join(described(name, settings).lines()) + "\n")
        return exit_codes.OK

    return run(tool, argv, answer)


def described(name: str, settings: Sequence[Setting]) -> XmlTag:
    """Return settings in the format of OCF agent metadata."""
    agent = XmlTag("resource-agent", name=name, version=VERSION)
    agent.add("version", "1.1")
    agent.add("longdesc", f"Options supported by {name}", lang="en")
    agent.add("shortdesc", f"Options of {name}", lang="en")
    parameters = agent.add("parameters")
    for setting in settings:
        for each in setting.names:
            parameter = parameters.add("parameter", name=each)
            more = f" {setting.more}" if setting.more else ""
            parameter.add("longdesc", f"{setting.short}.{more}", lang="en")
            older = "" if each == setting.name else f"Older name of {setting.name}: "
            parameter.add("shortdesc", f"{older}{setting.short}", lang="en")
            kind = _KINDS.get(setting.kind, "string")
            content = parameter.add("content", type=kind, default=setting.default or None)
            for word in setting.words:
                content.add("option", value=word)
    return agent
