"""Parse the command lines of crm_attribute, crm_standby, crm_failcount and crm_master."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable

from crmsh.invocation.tool_runner import ToolCall
from manage.cib_backend import Backend
from manage.common.option_parser import OPTIONAL, REQUIRED, Option, Parsed, UsageError
from manage.configuration.change.edit_configuration import read_copy

OPTIONS = (
    Option("name", ("-n", "--name", "--attr-name"), "name of the attribute", REQUIRED, "NAME"),
    Option("pattern", ("-P", "--pattern"), "select all attributes that match", REQUIRED, "REGEX"),
    Option("promotion", ("-p", "--promotion"), "select a resource's promotion score", OPTIONAL, "RSC"),
    Option("query", ("-G", "--query", "--get-value"), "print the value"),
    Option("update", ("-v", "--update", "--attr-value"), "set this value", REQUIRED, "VALUE"),
    Option("delete", ("-D", "--delete", "--delete-attr"), "remove the attribute"),
    Option("list-options", ("--list-options",), "print known options", REQUIRED, "cluster"),
    Option("all", ("-a", "--all"), "with --list-options: include advanced options"),
    Option("node", ("-N", "--node", "-U", "--node-uname"), "the node (default: this one)", REQUIRED, "NODE"),
    Option("type", ("-t", "--type"), "crm_config, nodes, status, rsc_defaults, op_defaults", REQUIRED, "SECTION"),
    Option("lifetime", ("-l", "--lifetime"), "lifetime: reboot or forever", REQUIRED, "WHEN"),
    Option("set", ("-s", "--set-name"), "the attribute set to write to", REQUIRED, "ID"),
    Option("id", ("-i", "--id", "--attr-id"), "the id of the attribute", REQUIRED, "ID"),
    Option("default", ("-d", "--default"), "print VALUE if the attribute is not set", REQUIRED, "VALUE"),
    Option("utilization", ("-z", "--utilization"), "select a utilization attribute"),
    Option("score", ("--score",), "ignored: value++ and value+=N always add"),
    Option("wait", ("-W", "--wait"), "ignored: the tool always waits for the change", REQUIRED, "no|local|cluster"),
    Option("inhibit", ("-!", "--inhibit-policy-engine"), ""),
    Option("quiet", ("-q", "--quiet", "-Q"), "print the value only"),
    Option("resource", ("-r", "--resource", "--resource-id"), "the resource", REQUIRED, "RSC"),
    Option("operation", ("--operation",), "select only the fail counts of this operation", REQUIRED, "NAME"),
    Option("interval", ("-I", "--interval"), "the interval of the operation", REQUIRED, "TIME"),
)
REFUSED = {
    "inhibit": "the scheduler runs after every change and cannot be inhibited. To keep the cluster from acting, set "
    "maintenance-mode=true while you make your changes"
}
MISSING = "Error performing operation: No such device or address"
SECTIONS = ("crm_config", "nodes", "status", "rsc_defaults", "op_defaults")


class AttributeRequest:
    """A parsed request to query, set or delete an attribute.

    It is used by crm_attribute, crm_standby, crm_failcount and crm_master.
    """

    __slots__ = ("default", "delete", "identifier", "name", "node", "pattern", "quiet", "section", "set_id", "tag",
                 "told", "value")  # fmt: skip

    def __init__(self) -> None:
        self.name = self.pattern = self.node = self.set_id = self.identifier = ""
        self.section = "crm_config"
        """crm_config, rsc_defaults, op_defaults, tickets, nodes or status."""
        self.tag = "instance_attributes"
        self.value: str | None = None
        self.default: str | None = None
        self.delete = self.quiet = False


def print_value(call: ToolCall, section: str, name: str, value: str) -> None:
    """Print an attribute value in the format that agents parse."""
    if call.as_xml:
        call.root.add("attribute", name=name, value=value, scope=section)
    elif call.given.has("quiet"):
        sys.stdout.write(f"{value}\n")
    else:
        sys.stdout.write(f"scope={section} name={name} value={value}\n")


def ignore_positional_arguments(call: ToolCall, words: list[str], backend: Callable[[], Backend]) -> None:
    """Ignore positional arguments, as Pacemaker does.

    Raise UsageError if one is a node name: `crm_standby -v on node2` would otherwise affect the local node.
    """
    words = [word for word in words if word != call.given.get("name")]  # Hawk repeats the name after --delete-attr
    if words and not call.given.has("node"):
        nodes = {name.lower() for name in read_copy(backend()).all_node_names()}
        if node := next((word for word in words if word.lower() in nodes), ""):
            raise UsageError(f"unexpected argument '{node}'; to select that node, use --node {node}")
    call.warn_ignored(words, in_xml=True)


def _common(given: Parsed) -> AttributeRequest:
    if given.get("lifetime", "reboot") not in ("reboot", "forever"):
        raise UsageError(f"Invalid value '{given.get('lifetime')}' for -l/--lifetime, expected reboot or forever")
    if given.get("wait", "no") not in ("no", "local", "cluster"):
        raise UsageError(f"Invalid value '{given.get('wait')}' for -W/--wait, expected no, local or cluster")
    wanted = AttributeRequest()
    wanted.name = given.get("name")
    wanted.pattern = given.get("pattern")
    wanted.node = given.get("node")
    wanted.set_id = given.get("set")
    wanted.identifier = given.get("id")
    wanted.quiet = given.has("quiet")
    wanted.delete = given.has("delete")
    wanted.value = given.get("update") if given.has("update") and not given.has("query") else None
    wanted.default = given.get("default") if given.has("default") else None
    return wanted


def attribute_node(named: str) -> str:
    """Return the node that an attribute command applies to, or "" for the local node.

    The default comes from a resource agent's environment. In a bundle, container-attribute-target can select the host.
    """
    if named.lower() not in ("", "auto", "localhost"):
        return named
    prefix = "OCF_RESKEY_CRM_meta_"
    for_host = os.environ.get(f"{prefix}container_attribute_target") == "host"
    return os.environ.get(f"{prefix}physical_host" if for_host else f"{prefix}on_node", "")


def for_attribute(given: Parsed) -> AttributeRequest:
    """Build the request of crm_attribute. Raise UsageError for invalid options."""
    wanted = _common(given)
    lifetime = given.get("lifetime")
    if given.has("promotion"):
        # The resource may be a separate argument, or come from the agent's environment.
        own = given.words.pop(0) if given.words and not given.get("promotion") else given.get("promotion")
        resource = own or os.environ.get("OCF_RESOURCE_INSTANCE")
        if not resource:
            raise UsageError("-p/--promotion must be called from an OCF resource agent or with a resource ID specified")
        wanted.name = f"master-{resource}"
        lifetime = lifetime or "reboot"
    elif not wanted.name and not wanted.pattern and not wanted.identifier:
        raise UsageError("-n/--name is required")
    if given.has("utilization"):
        wanted.tag = "utilization"
    if given.has("type"):
        wanted.section = {"reboot": "status", "forever": "nodes"}.get(given.get("type"), given.get("type"))
        if wanted.section == "tickets":
            raise UsageError("-t tickets is not supported (use crm_ticket); expected " + ", ".join(SECTIONS))
        if wanted.section not in SECTIONS:
            raise UsageError(f"Invalid value '{given.get('type')}' for -t/--type, expected {', '.join(SECTIONS)}")
        if wanted.node and wanted.section not in ("nodes", "status") and (wanted.delete or wanted.value is not None):
            raise UsageError(
                f"--node {wanted.node} cannot be combined with --type {wanted.section}, which applies to all nodes"
            )
    elif lifetime:
        wanted.section = "status" if lifetime == "reboot" else "nodes"
    elif wanted.node or given.has("promotion") or given.has("utilization") or wanted.pattern:
        wanted.section = "nodes"
    return wanted


def for_standby(given: Parsed) -> AttributeRequest:
    """Build the request of crm_standby. Raise UsageError for invalid options."""
    wanted = _common(given)
    wanted.name = "standby"
    wanted.section = "status" if given.get("lifetime") == "reboot" else "nodes"
    if wanted.value is None and not wanted.delete and wanted.default is None:
        wanted.default = "off"
        if not given.has("lifetime"):
            wanted.section = "any"
    return wanted


def for_failcount(given: Parsed) -> AttributeRequest:
    """Convert crm_failcount's options into an AttributeRequest whose name is the resource id.

    Raise UsageError for invalid options.
    """
    wanted = _common(given)
    resource = _resource(given, "--resource is required")
    if given.has("update"):
        raise UsageError("fail counts are set by the cluster: use -D to remove them")
    wanted.name = resource
    wanted.section = "status"
    return wanted


def for_master(given: Parsed) -> AttributeRequest:
    """Convert crm_master's options into an AttributeRequest for a promotion score.

    Raise UsageError for invalid options.
    """
    wanted = _common(given)
    resource = _resource(given, "crm_master must be called from an OCF resource agent or with -r RSC")
    wanted.name = f"master-{resource}"
    wanted.section = "nodes" if given.get("lifetime") == "forever" else "status"
    return wanted


def _resource(given: Parsed, complaint: str) -> str:
    """Return the resource from --resource or the agent's environment. Raise UsageError if neither names one."""
    resource = given.get("resource") or os.environ.get("OCF_RESOURCE_INSTANCE")
    if not resource:
        raise UsageError(complaint)
    return resource
