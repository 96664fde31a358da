"""`attrd_updater`: set, query and delete transient node attributes."""

from __future__ import annotations

import re

from cib.values.attribute_names import DELAY, UTILIZATION, transient_place
from cib.values.scalars import parse_interval_ms
from crmd.client import Client
from crmd.client_errors import ClientError
from crmsh.invocation.cib_selection import acting_user, is_live, open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.tools.crm_attribute_arguments import attribute_node, ignore_positional_arguments
from crmsh.tools.xpath_queries import elements_at, literal, named_node
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.option_parser import REQUIRED, Option, UsageError
from manage.nodes.attributes_and_standby import Lifetime

TOOL = Tool(
    "attrd_updater",
    "set, query and delete transient node attributes",
    (
        Option("name", ("-n", "--name"), "name of the attribute", REQUIRED, "NAME"),
        Option(
            "pattern",
            ("-P", "--pattern"),
            "with -U, -B, -Y or -D: update or delete all attributes whose names match REGEX",
            REQUIRED,
            "REGEX",
        ),
        Option("update", ("-U", "--update", "-v"), "set this value", REQUIRED, "VALUE"),
        Option(
            "update-both", ("-B", "--update-both"), "set this value, and store --delay as -Y does", REQUIRED, "VALUE"
        ),
        Option(
            "update-delay",
            ("-Y", "--update-delay"),
            "store --delay for all later updates of the attribute, and write any waiting values if the delay changes",
        ),
        Option("query", ("-Q", "--query"), "print the value"),
        Option("delete", ("-D", "--delete"), "remove the attribute"),
        Option("refresh", ("-R", "--refresh"), "ignored: the CIB is already up to date"),
        Option(
            "delay",
            ("-d", "--delay"),
            "delay the write to the CIB until the attribute's value has not changed for TIME",
            REQUIRED,
            "TIME",
        ),
        Option("set", ("-s", "--set"), "the attribute set to write to", REQUIRED, "ID"),
        Option("node", ("-N", "--node"), "the node (default: this one)", REQUIRED, "NODE"),
        Option("all", ("-A", "--all"), "print the attribute's value on every node"),
        Option("lifetime", ("-l", "--lifetime"), "lifetime: reboot or forever", REQUIRED, "WHEN"),
        Option(
            "private", ("-p", "--private"), "keep a new attribute out of the CIB, so that it does not affect placement"
        ),
        Option("wait", ("-W", "--wait"), "ignored: the tool always waits for the update", REQUIRED, "WHERE"),
        Option(
            "utilization", ("-z", "--utilization"), "select a utilization attribute; a permanent value overrides it"
        ),
        Option("quiet", ("-q", "--quiet"), "print the value only"),
        Option("section", ("-S",), "accepted for compatibility and ignored; a section name after -S is also ignored"),
    ),
    words=True,
)
NO_SUCH, UNSAFE = 105, 107
WAITS = ("no", "local", "cluster")
_COMMANDS = ("query", "update", "update-both", "delete")


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = call.given
    if given.has("wait") and given.get("wait") not in WAITS:
        raise UsageError(f"Invalid value '{given.get('wait')}' for --wait, expected {', '.join(WAITS)}")
    if given.get("lifetime", "reboot") not in ("reboot", "forever"):
        raise UsageError(f"Invalid value '{given.get('lifetime')}' for --lifetime, expected reboot or forever")
    if given.has("utilization") and (given.has("private") or given.get("lifetime") == "forever"):
        raise UsageError(
            "--utilization cannot be combined with --private or --lifetime=forever; "
            "for a permanent value, use 'crm_attribute --utilization'"
        )
    # The last command wins: fence agents pass -Q before -U.
    command = next((key for key, _ in reversed(given.given) if key in _COMMANDS), "query")
    if given.has("update-delay") and not any(map(given.has, _COMMANDS)):
        command = "update-delay"
    changes = command != "query"
    if command == "update-delay" and not given.get("delay"):
        raise UsageError("--update-delay requires --delay")
    if given.has("refresh") and not changes and not given.has("query"):
        call.warn_ignored(given.words)
        return 0
    if not given.get("name") and not given.get("pattern"):
        raise UsageError("Command requires --name or --pattern argument")
    if given.has("pattern") and not changes:
        raise UsageError("--pattern works with -U, -B, -Y and -D; a query needs --name")
    if changes and not is_live():
        text = "this would change the running cluster, but CIB_file or CIB_shadow selects an offline copy of the CIB"
        raise Failure(UNSAFE, f"{text}: use 'crm_attribute -l reboot' to change the copy")
    with Client.connect(user=acting_user()) as client:
        ignore_positional_arguments(call, given.words[1 if given.has("section") else 0 :], open_backend)
        if not changes:
            return _query(call, client)
        value = None if command == "delete" else given.get(command)
        names = [given.get("name")] if given.has("name") else _matching(call, client)
        private = given.has("private")
        lifetime: Lifetime = "forever" if given.get("lifetime") == "forever" and not private else "reboot"
        dampen_ms = _delay_ms(given.get("delay"))
        stores_delay = given.get("delay") and (command == "update-both" or given.has("update-delay"))
        for name in names:
            if stores_delay and lifetime == "reboot" and not private:
                _store_delay(client, name, dampen_ms, is_required=command == "update-delay")
            if command == "update-delay":
                continue
            client.update_attribute(
                UTILIZATION + name if given.has("utilization") else name,
                value,
                node=attribute_node(given.get("node")),
                lifetime=lifetime,
                set_name=given.get("set"),
                dampen_ms=dampen_ms,
                private=private,
            )
    return 0


def _store_delay(client: Client, name: str, delay_ms: int, *, is_required: bool) -> None:
    """Store an attribute's delay. Unless `is_required`, a user who may set only the value is not rejected."""
    try:
        client.update_attribute(DELAY + name, str(delay_ms), node=attribute_node(""), lifetime="reboot")
    except ClientError as error:
        if is_required or error.rc != exit_codes.INSUFFICIENT_PRIVILEGES:
            raise


def _delay_ms(text: str) -> int:
    try:
        return parse_interval_ms(text) if text else 0
    except ValueError:
        raise UsageError(f"Invalid value '{text}' for --delay, expected a time like 5s") from None


def _target_node(call: ToolCall, client: Client) -> str:
    """Return the name of the target node, by default the local node. Raise Failure if it is unknown."""
    node = attribute_node(call.given.get("node"))
    return named_node(client, node) if node else client.state().node


def _states(node: str) -> str:
    """Return the XPath of a node's `node_state`, or of all of them if `node` is empty."""
    return "/cib/status/node_state" + (f"[@uname={literal(node)} or @id={literal(node)}]" if node else "")


def _matching(call: ToolCall, client: Client) -> list[str]:
    """Return the node's attribute names that match --pattern. Raise UsageError or Failure if none can be matched."""
    try:
        pattern = re.compile(call.given.get("pattern"))
    except re.error as error:
        raise UsageError(
            f"--pattern '{call.given.get('pattern')}' is not a valid regular expression: {error}"
        ) from None
    node = _target_node(call, client)
    known = client.attributes_in_memory(node)
    wanted = "utilization" if call.given.has("utilization") else "instance_attributes"
    places = (transient_place(node, name) for _, name, _ in (*known.values, *known.waiting))
    names = [name for kind, _, name in places if kind == wanted]
    pairs = elements_at(client, f"{_states(node)}/transient_attributes/{wanted}/nvpair", "nvpair")
    names += [pair.get("name", "") for pair in pairs]
    found = [name for name in dict.fromkeys(names) if pattern.search(name) and not name.startswith(DELAY)]
    if not found:
        raise Failure(NO_SUCH, f"no attribute matches '{call.given.get('pattern')}'")
    return found


def _query(call: ToolCall, client: Client) -> int:
    name = call.given.get("name")
    node = "" if call.given.has("all") else _target_node(call, client)
    names = [UTILIZATION + name] if call.given.has("utilization") else [name, UTILIZATION + name]
    values: dict[str, str] = {}
    for each in names:
        if not any(values.values()):
            values |= _values(client, node, each)
    if node and not values and any(_values(client, "", each) for each in names):
        values = {node: ""}  # agents treat an error as a cluster failure, and an empty value as unset
    if not values:
        raise Failure(exit_codes.CONFIG, f"Could not query value of {name}: attribute does not exist")
    for host, value in values.items():
        if call.as_xml:
            call.root.add("attribute", name=name, value=value, host=host)
        call.print_text(f"{value}\n" if call.given.has("quiet") else f'name="{name}" host="{host}" value="{value}"\n')
    return 0


def _values(client: Client, node: str, name: str) -> dict[str, str]:
    """Return a node attribute's latest value on each node, including updates that dampening has not yet let into the
    CIB.

    A deleted value is returned as "".
    """
    known = client.attributes_in_memory(node, name)
    values = {host: value for host, _, value in (*known.waiting, *known.values)}
    if not node or not values:
        values = _in_status(client, node, name) | values
    return values | {host: "" for host, _ in known.deleted if host not in values}


def _in_status(client: Client, node: str, name: str) -> dict[str, str]:
    """Return an attribute's value on each node, as stored in the CIB."""
    kind, _, name = transient_place(node, name)
    pair = f"transient_attributes/{kind}/nvpair[@name={literal(name)}]"
    return {
        state.get("uname", ""): found.get("value", "")
        for state in elements_at(client, f"{_states(node)}[{pair}]", "node_state")
        for found in state.iterfind(f"transient_attributes/{kind}/nvpair")
        if found.get("name") == name
    }
