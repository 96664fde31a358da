"""`crm_rule`: check whether date rules are in effect at a given time."""

from __future__ import annotations

import sys
import time
from datetime import tzinfo

from cib.tree.rules import parse_date_condition
from cib.values.dates import parse_instant
from cib.values.rules import AFTER, BEFORE, MALFORMED, RuleContext, compare_with_date
from cib.values.scalars import ValueFormatError
from cib.values.xml_element_interface import Element
from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run, standard_input
from crmsh.tools.input_xml import parse_given
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.option_parser import REQUIRED, Option, Parsed, UsageError
from pengine.local_timezone import process_zone

_M, _D = "Modes", "Data"
TOOL = Tool(
    "crm_rule",
    "check whether rules are in effect",
    (
        Option("check", ("-c", "--check"), "check the rules that --rule names", section=_M),
        Option("xml-text", ("-X", "--xml-text"), "use the XML in TEXT (- is standard input) instead of the CIB",
               REQUIRED, "TEXT", section=_D),
        Option("date", ("-d", "--date"), "check the rules at this time instead of now", REQUIRED, "DATE", section=_D),
        Option("rule", ("-r", "--rule"), "the rule's id; may be given several times", REQUIRED, "ID", section=_D),
    ),
    words=True,
)  # fmt: skip


class _Undecided(Failure):
    """Raised when it cannot be determined whether a rule is in effect."""


def main(argv: list[str] | None = None) -> int:
    """Run crm_rule.

    The exit code describes the last rule checked: 0 if it is in effect, 110 if it has expired, or 111 if it is not yet
    in effect.
    """
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    call.warn_ignored(call.given.words)
    given = call.given
    if not given.has("check"):
        raise UsageError("No mode operation given")
    if not given.has("rule"):
        raise UsageError("--check requires use of --rule=")
    zone = process_zone()
    context = RuleContext(now=_now(given, zone), zone=zone)
    root = _document(call)
    code = exit_codes.OK
    for name in given.all("rule"):
        try:
            code, text = _check(root, name, context)
            call.print_text(f"Rule {name} {text}\n")
        except _Undecided as undecided:
            code = undecided.rc
            error = f"Could not determine whether rule {name} is in effect: {undecided.text}"
            if call.as_xml:
                call.errors.append(error)
            else:
                sys.stderr.write(f"{error}\n")
        if call.as_xml:
            call.root.add("rule-check", rule__id=name, rc=code)
    return code


def _now(given: Parsed, zone: tzinfo) -> int:
    present = int(time.time())
    if not given.has("date"):
        return present
    try:
        return parse_instant(given.get("date"), zone, present)
    except ValueFormatError as error:
        raise Failure(exit_codes.DATA_ERROR, f"Invalid date specified: {error}") from None


def _document(call: ToolCall) -> Element:
    given = call.given
    text = given.get("xml-text")
    if not given.has("xml-text"):
        data, where = open_backend().read(), "the CIB"
    elif text == "-":
        data, where = standard_input(), "input from STDIN"
    else:
        data, where = text.encode(), "input string"
    return parse_given(call, data, where, f"Couldn't parse {where}")


def _check(root: Element, name: str, context: RuleContext) -> tuple[int, str]:
    """Return the exit code and message for a rule. Only rules with exactly one date expression are supported."""
    rule = next((element for element in root.iter("rule") if element.get("id") == name), None)
    if rule is None:
        raise _Undecided(exit_codes.NO_SUCH, "Rule not found")
    conditions = list(rule.iter("date_expression"))
    if len(conditions) != 1:
        amount = "more than one" if conditions else "a"
        reason = f"Rule {'has' if conditions else 'does not have'} {amount} date expression"
        raise _Undecided(exit_codes.UNIMPLEMENTED, reason)
    pattern = conditions[0].find("date_spec")
    if pattern is not None and pattern.get("years") is None:
        # A condition that recurs every year is neither expired nor pending.
        raise _Undecided(exit_codes.UNIMPLEMENTED, "Rule must either not use date_spec, or use date_spec with years=")
    condition = parse_date_condition(conditions[0], context.zone)
    order = compare_with_date(condition, context)
    if order == MALFORMED:
        raise _Undecided(exit_codes.INDETERMINATE, "Error parsing rule")
    if order == BEFORE:
        return exit_codes.NOT_YET_IN_EFFECT, "has not yet taken effect"
    if order == AFTER:
        return exit_codes.EXPIRED, "is expired"
    return exit_codes.OK, "satisfies conditions" if condition.pattern is not None else "is still in effect"
