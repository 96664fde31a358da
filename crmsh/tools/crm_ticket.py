"""`crm_ticket`: show, grant, revoke and change the tickets of this site."""

from __future__ import annotations

from cib.tree.xml import Element, MalformedXml, children, descendants, new_element, parse_xml, to_text
from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from ipc.text.control_characters import escape_controls
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.compression import read_file
from manage.common.option_parser import REQUIRED, Option, Parsed, UsageError
from manage.common.xml_result import XmlTag
from manage.geo_tickets.ticket_changes import change_ticket, delete_ticket_state
from manage.geo_tickets.tickets import (
    LAST_GRANTED,
    SWITCHES,
    TicketAttributes,
    ticket_constraints,
    ticket_states,
    tickets,
)
from manage.state.status.text_layout import format_timestamp

_Q, _C, _A, _O = "Queries", "Commands", "Advanced options", "Additional options"
TOOL = Tool(
    "crm_ticket",
    "show and change the tickets of this site",
    (
        Option("info", ("-l", "--info"), "list the tickets and whether they are granted", section=_Q),
        Option("details", ("-L", "--details"), "list the tickets with all their attributes", section=_Q),
        Option("raw", ("-w", "--raw"), "list the ticket ids", section=_Q),
        Option("query-xml", ("-q", "--query-xml"), "print the ticket state as XML", section=_Q),
        Option("constraints", ("-c", "--constraints"), "print the constraints that depend on tickets", section=_Q),
        Option("grant", ("-g", "--grant"), "grant a ticket to this site", section=_C),
        Option("revoke", ("-r", "--revoke"), "revoke a ticket from this site", section=_C),
        Option("standby", ("-s", "--standby"), "stop or demote a ticket's resources without applying the loss-policy",
               section=_C),
        Option("activate", ("-a", "--activate"), "take a ticket out of standby", section=_C),
        Option("get-attr", ("-G", "--get-attr"), "print an attribute", REQUIRED, "NAME", section=_A),
        Option("set-attr", ("-S", "--set-attr"), "set an attribute to the value of -v", REQUIRED, "NAME", section=_A),
        Option("delete-attr", ("-D", "--delete-attr"), "delete an attribute", REQUIRED, "NAME", section=_A),
        Option("cleanup", ("-C", "--cleanup"), "delete all state of a ticket at this site", section=_A),
        Option("attr-value", ("-v", "--attr-value"), "the value for -S", REQUIRED, "VALUE", section=_O),
        Option("default", ("-d", "--default"), "with -G: print VALUE if the attribute is not set", REQUIRED, "VALUE",
               section=_O),
        Option("force", ("-f", "--force"),
               "confirm a grant or revocation; the tool does not check whether another site holds the ticket",
               section=_O),
        Option("ticket", ("-t", "--ticket"), "the ticket", REQUIRED, "ID", section=_O),
        Option("xml-file", ("-x", "--xml-file"), "read the CIB from FILE", REQUIRED, "FILE"),
        Option("set-name", ("-n", "--set-name"), "ignored: tickets have no attribute sets", REQUIRED, "ID"),
        Option("nvpair", ("-i", "--nvpair"), "ignored: tickets have no nvpairs", REQUIRED, "ID"),
        Option("quiet", ("-Q", "--quiet"), "ignored: -G always prints only the value"),
    ),
    words=True,
)  # fmt: skip
_NO_TICKET = "Must supply ticket ID with -t"


def main(argv: list[str] | None = None) -> int:
    """Run the tool. Return 0, 105 for an unknown ticket or attribute, or 4 if --force is required."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    call.warn_ignored(call.given.words)
    given, backend = call.given, open_backend()
    if given.has("info") or given.has("details") or given.has("raw"):
        return _list(call, _read(backend, given))
    if given.has("query-xml"):
        return _show_state(call, _read(backend, given))
    if given.has("constraints"):
        return _show_constraints(call, _read(backend, given))
    if given.has("get-attr"):
        return _show_attribute(call, _read(backend, given))
    if given.has("cleanup"):
        return _clean_up(call, backend)
    if any(given.has(key) for key in (*SWITCHES, "set-attr", "delete-attr")):
        return _change(call, backend)
    raise UsageError("Must supply a command")


def _read(backend: Backend, given: Parsed) -> Element:
    data = backend.read()
    if given.has("xml-file"):
        data = read_file(given.get("xml-file"))
    try:
        return parse_xml(data)
    except MalformedXml as error:
        raise Failure(exit_codes.CONFIG, f"the CIB is not well-formed XML: {error}") from None


# queries


def _list(call: ToolCall, root: Element) -> int:
    found, name = tickets(root), call.given.get("ticket")
    if name and name not in found:
        raise Failure(exit_codes.NO_SUCH, f"No such ticket '{name}'")
    wanted = [found[name]] if name else list(found.values())
    if call.as_xml:
        if wanted:
            holder = call.root.add("tickets")
            for ticket in wanted:
                _ticket_tag(holder, ticket)
        return exit_codes.OK
    order = [key for key, _ in call.given.given if key in ("info", "details", "raw")]
    for ticket in wanted:
        line = ticket.id if order[-1] == "raw" else _ticket_line(ticket, details=order[-1] == "details")
        call.print_text(f"{escape_controls(line)}\n")
    return exit_codes.OK


def _ticket_line(ticket: TicketAttributes, *, details: bool) -> str:
    text = f"{ticket.id}\t{'granted' if ticket.granted else 'revoked'}{' [standby]' if ticket.standby else ''}"
    if details and ticket.attributes:
        listed = (f"{name}={_shown(name, value, ticket)}" for name, value in ticket.attributes.items())
        return f"{text}\t({', '.join(listed)})"
    if ticket.last_granted is not None:
        text += f' last-granted="{format_timestamp(ticket.last_granted)}"'
    return text


def _shown(name: str, value: str, ticket: TicketAttributes) -> str:
    return format_timestamp(ticket.last_granted) if name == LAST_GRANTED and ticket.last_granted is not None else value


def _ticket_tag(holder: XmlTag, ticket: TicketAttributes) -> None:
    tag = holder.add("ticket", id=ticket.id, status="granted" if ticket.granted else "revoked", standby=ticket.standby)
    for name, value in ticket.attributes.items():
        if name not in tag.attributes:
            tag.attributes[name] = _shown(name, value, ticket)


def _show_state(call: ToolCall, root: Element) -> int:
    name = call.given.get("ticket")
    found = ticket_states(root, name)
    if name and len(found) > 1:
        raise Failure(exit_codes.MULTIPLE, f"ticket '{name}' has {len(found)} states, expected one")
    if not found:
        raise Failure(exit_codes.NO_SUCH, "Could not query ticket XML: No such device or address")
    if call.as_xml:
        holder = call.root.add("tickets")
        for state in found:
            holder.add("ticket").attributes = _attributes(state)
        return exit_codes.OK
    shown = found[0]
    if not name:
        shown = new_element("tickets")
        shown.extend(found)
    call.print_text(f"State XML:\n\n{to_text(shown)}")
    return exit_codes.OK


def _show_constraints(call: ToolCall, root: Element) -> int:
    found = ticket_constraints(root, call.given.get("ticket"))
    if not found:
        raise Failure(exit_codes.NO_SUCH, "Could not show ticket constraints: No such device or address")
    if call.as_xml:
        _constraint_tags(call.root, found)
        return exit_codes.OK
    shown = found[0]
    if len(found) > 1:
        shown = new_element("xpath-query")
        shown.extend(found)
    call.print_text(f"Constraints XML:\n\n{to_text(shown)}")
    return exit_codes.OK


def _constraint_tags(top: XmlTag, found: list[Element]) -> None:
    """Add the constraints, grouped by ticket, and their resources to the XML output."""
    holder, by_ticket, resources = top.add("tickets"), dict[str, XmlTag](), dict[str, None]()
    for constraint in found:
        name = constraint.get("ticket", "")
        if name not in by_ticket:
            by_ticket[name] = holder.add("ticket", id=name).add("constraints")
        _copy(by_ticket[name], constraint)
        references = [element for element in descendants(constraint) if element.tag == "resource_ref"]
        resources |= dict.fromkeys(
            name for name in (constraint.get("rsc"), *(reference.get("id") for reference in references)) if name
        )
    listed = top.add("resources")
    for name in resources:
        listed.add("resource", id=name)


def _copy(parent: XmlTag, element: Element) -> None:
    tag = parent.add(str(element.tag))
    tag.attributes = _attributes(element)
    for child in children(element):
        _copy(tag, child)


def _attributes(element: Element) -> dict[str, str]:
    return {str(name): str(value) for name, value in element.attrib.items()}


def _show_attribute(call: ToolCall, root: Element) -> int:
    given = call.given
    name, attribute = given.get("ticket"), given.get("get-attr")
    if not name:
        raise Failure(exit_codes.NO_SUCH, _NO_TICKET)
    ticket = tickets(root).get(name, TicketAttributes(name, {}))
    value = ticket.attributes.get(attribute, given.get("default") if given.has("default") else None)
    if value is None:
        return exit_codes.NO_SUCH
    if call.as_xml:
        call.root.add("tickets").add("ticket", id=name).add("attribute", name=attribute, value=value)
    call.print_text(f"{value}\n")
    return exit_codes.OK


# commands


def _clean_up(call: ToolCall, backend: Backend) -> int:
    name = _named(call.given)
    delete_ticket_state(backend, _read(backend, call.given), name, force=call.given.has("force"))
    call.print_text(f"Cleaned up {name}\n")
    return exit_codes.OK


def _change(call: ToolCall, backend: Backend) -> int:
    given = call.given
    name, wanted, removed = _named(given), _wanted(given), given.all("delete-attr")
    if "id" in wanted or "id" in removed:
        raise UsageError("a ticket's id cannot be changed")
    change_ticket(backend, _read(backend, given), name, wanted, removed, force=given.has("force"))
    return exit_codes.OK


def _named(given: Parsed) -> str:
    if not given.get("ticket"):
        raise UsageError(_NO_TICKET)
    return given.get("ticket")


def _wanted(given: Parsed) -> dict[str, str]:
    """Return the ticket attributes that the command line sets.

    Each attribute name (-S) is paired with the next value (-v). If a name is repeated, its last value wins.
    """
    wanted: dict[str, str] = {}
    waiting, value = "", given.get("attr-value") if given.has("attr-value") else None
    for key, text in given.given:
        if key in SWITCHES:
            name, setting = SWITCHES[key]
            wanted[name] = setting
        elif key == "set-attr":
            waiting = text
            if value is None:
                raise UsageError(f"Must supply value with -v for -S {text}")
            wanted[text] = value
        elif key == "attr-value" and waiting:
            wanted[waiting], waiting = text, ""
    return wanted
