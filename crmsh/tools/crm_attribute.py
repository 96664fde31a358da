"""`crm_attribute`, `crm_standby`, `crm_failcount`, `crm_master`: one attribute of a node or of the cluster.

Agents call them in their monitors: what is one question to a running cluster is asked without reading its whole CIB.
"""

from __future__ import annotations

import sys

from cib.requests import Request
from cib.tree.xml import Element, new_element, to_line
from crmd.client import Client
from crmsh.caller.frame import Tool, ToolCall
from crmsh.caller.frame import run as run_tool
from crmsh.caller.opening import acting_user, is_live
from crmsh.tools.attribute_request import (
    MISSING,
    OPTIONS,
    REFUSED,
    AttributeRequest,
    for_attribute,
    for_failcount,
    for_master,
    for_standby,
    tell_value,
)
from crmsh.tools.attribute_tool import failcount, run
from crmsh.tools.live_elements import elements_at, literal
from manage.configuration.cluster_options import options_text, options_xml
from manage.ground.failure import Failure
from manage.ground.options import UsageError

NO_SUCH = 105


def main(argv: list[str] | None = None) -> int:
    """Run crm_attribute; returns the exit code."""
    tool = Tool("crm_attribute", "attributes of nodes and of the cluster", OPTIONS, words=True, refused=REFUSED)

    def answer(call: ToolCall) -> int:
        if call.given.has("list-options"):
            return _list_options(call)
        wanted = for_attribute(call.given)
        if call.given.words:
            raise UsageError(f"unexpected word '{call.given.words[0]}'")
        return _carry_out(call, wanted)

    return run_tool(tool, argv, answer)


def main_standby(argv: list[str] | None = None) -> int:
    """Run crm_standby."""
    tool = Tool("crm_standby", "whether a node is in standby", OPTIONS, refused=REFUSED)
    return run_tool(tool, argv, lambda call: _carry_out(call, for_standby(call.given)))


def main_failcount(argv: list[str] | None = None) -> int:
    """Run crm_failcount."""
    tool = Tool("crm_failcount", "fail counts of a resource", OPTIONS, refused=REFUSED)
    return run_tool(tool, argv, _failcount)


def main_master(argv: list[str] | None = None) -> int:
    """Run crm_master."""
    tool = Tool("crm_master", "the promotion score of a resource", OPTIONS, refused=REFUSED)
    return run_tool(tool, argv, lambda call: _carry_out(call, for_master(call.given)))


def _carry_out(call: ToolCall, wanted: AttributeRequest) -> int:
    if is_live() and not wanted.pattern and wanted.tag == "instance_attributes":
        return _live(call, wanted)

    return run(call, wanted)


# --- the live path


def _live(call: ToolCall, wanted: AttributeRequest) -> int:
    changes = wanted.value is not None or wanted.delete
    with Client.connect(user=acting_user()) as client:
        if not changes:
            return _query(call, wanted, client)
        if wanted.section in ("nodes", "status"):
            return _change(call, wanted, client)
        if _has_set_option(wanted, client):
            return 0

    return run(call, wanted)


def _has_set_option(wanted: AttributeRequest, client: Client) -> bool:
    """Set an option of the cluster that is there. All else takes a look at the configuration: False."""
    value = wanted.value
    if value is None or value.startswith("value+"):
        return False
    found = _pairs(wanted, wanted.section, "", client)
    if len(found) != 1:
        return False
    pair = new_element("nvpair", {"id": found[0].get("id", ""), "value": value})
    client.apply([Request("modify", section=wanted.section, xml=to_line(pair).encode())])
    return True


def _change(call: ToolCall, wanted: AttributeRequest, client: Client) -> int:
    client.update_attribute(
        wanted.name,
        None if wanted.delete else wanted.value,
        node=wanted.node,
        lifetime="reboot" if wanted.section == "status" else "forever",
        set_name=wanted.set_id,
    )
    if wanted.delete and not wanted.quiet:
        call.say(f"Deleted {wanted.section} attribute: name={wanted.name}\n")
    return 0


def _query(call: ToolCall, wanted: AttributeRequest, client: Client) -> int:
    node = wanted.node
    if wanted.section in ("nodes", "status", "any") and not node:
        node = client.state().node
    for section in ("status", "nodes") if wanted.section == "any" else (wanted.section,):
        found = _pairs(wanted, section, node, client)
        if found:
            tell_value(call, section, wanted.name, found[0].get("value", ""))
            return 0
    if wanted.default is not None:
        tell_value(call, "status" if wanted.section == "any" else wanted.section, wanted.name, wanted.default)
        return 0
    raise Failure(NO_SUCH, MISSING)


def _pairs(wanted: AttributeRequest, section: str, node: str, client: Client) -> list[Element]:
    """The attributes of each `nvpair` that is meant, in a section and, where it is one of nodes, of this node."""
    conditions = {"name": wanted.name, "id": wanted.identifier}
    pair = "nvpair" + "".join(f"[@{key}={literal(value)}]" for key, value in conditions.items() if value)
    if wanted.set_id:
        pair = f"nvpair[../@id={literal(wanted.set_id)}]{pair.removeprefix('nvpair')}"
    this = f"[@uname={literal(node)} or @id={literal(node)}]"
    paths = {
        "nodes": f"/cib/configuration/nodes/node{this}/instance_attributes/{pair}",
        "status": f"/cib/status/node_state{this}/transient_attributes/instance_attributes/{pair}",
        "crm_config": f"/cib/configuration/crm_config/cluster_property_set/{pair}",
        "rsc_defaults": f"/cib/configuration/rsc_defaults/meta_attributes/{pair}",
        "op_defaults": f"/cib/configuration/op_defaults/meta_attributes/{pair}",
    }
    return elements_at(client, paths[section], "nvpair")


def _failcount(call: ToolCall) -> int:
    given = call.given
    wanted = for_failcount(given)
    return failcount(call, wanted, given.get("name") or given.get("operation"), given.get("interval"))


def _list_options(call: ToolCall) -> int:
    asked = call.given.get("list-options")
    if asked != "cluster":
        raise UsageError(f"Invalid --list-options value '{asked}'. Allowed values: cluster")
    if call.as_xml:
        call.root.below.append(options_xml())
    call.say(options_text(everything=call.given.has("all")))
    return 0


if __name__ == "__main__":
    sys.exit(main())
