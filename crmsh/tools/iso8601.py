"""`iso8601`: parse and convert dates, durations and periods."""

from __future__ import annotations

import time
from collections.abc import Callable
from datetime import UTC, tzinfo

from cib.values.date_formats import (
    CALENDAR,
    EPOCH,
    ORDINAL,
    SECONDS,
    WEEK,
    duration_text,
    format_instant,
    parse_duration,
    parse_period,
)
from cib.values.dates import add_duration, parse_moment
from cib.values.scalars import ValueFormatError
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.option_parser import REQUIRED, Option
from pengine.local_timezone import process_zone

_C, _M = "Commands", "Output modifiers"
TOOL = Tool(
    "iso8601",
    "parse and convert ISO 8601 dates, durations and periods",
    (
        Option("now", ("-n", "--now"), "the current date and time", section=_C),
        Option("date", ("-d", "--date"), "a date and time, such as 2026-03-01 12:00 +01:00 or 2026-060", REQUIRED,
               "DATE", section=_C),
        Option("period", ("-p", "--period"), "a period, such as 2026-060/P1M", REQUIRED, "PERIOD", section=_C),
        Option("duration", ("-D", "--duration"), "a duration, such as P1M; with a date, also print the end time",
               REQUIRED, "DURATION", section=_C),
        Option("expected", ("-E", "--expected"),
               "exit with an error if the result (the date, or the date plus the duration) differs from TEXT", REQUIRED,
               "TEXT", section=_C),
        Option("seconds", ("-s", "--seconds"), "as seconds since 0001-01-01", section=_M),
        Option("epoch", ("-S", "--epoch"), "as seconds since 1970-01-01", section=_M),
        Option("local", ("-L", "--local"), "show the date in the original time zone instead of UTC", section=_M),
        Option("ordinal", ("-O", "--ordinal"), "show the date with the day of the year", section=_M),
        Option("week", ("-W", "--week"), "show the date with the week number and the day of the week", section=_M),
    ),
)  # fmt: skip
_FORMS = (("seconds", SECONDS), ("epoch", EPOCH), ("week", WEEK), ("ordinal", ORDINAL))


def main(argv: list[str] | None = None) -> int:
    """Run the tool. Return 0, 1 if the result differs from --expected, or 2 for invalid input."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given, now, zone = call.given, int(time.time()), process_zone()
    form = next((form for option, form in _FORMS if given.has(option)), CALENDAR)

    def shown(moment: tuple[int, tzinfo], *, local: bool = False) -> str:
        return format_instant(moment[0], moment[1] if local or given.has("local") else UTC, form)

    moment = _moment(call, zone, now)
    if moment is not None:
        title = "Date" if given.has("date") else "Current date/time"
        _print_value(call, "date", title, shown(moment))
    if given.has("duration"):
        text = given.get("duration")
        try:
            duration = parse_duration(text)
        except ValueFormatError as error:
            raise _invalid(call, "duration", text, error) from None
        _print_value(call, "duration", "Duration", duration_text(duration))
    if given.has("period"):
        _print_period(call, given.get("period"), zone, now, shown)
    if moment is not None and given.has("duration"):
        moment = (add_duration(moment[0], duration, moment[1]), moment[1])
        _print_value(call, "duration_ends", "Duration ends at", shown(moment, local=True))
    if moment is not None and given.has("expected") and given.get("expected") != shown(moment):
        return exit_codes.ERROR
    return exit_codes.OK


def _moment(call: ToolCall, zone: tzinfo, now: int) -> tuple[int, tzinfo] | None:
    """Return the time and zone selected by --date or --now, or None if neither is given."""
    given = call.given
    if not given.has("date"):
        return (now, zone) if given.has("now") else None
    text = given.get("date")
    try:
        return parse_moment(text, zone, now)
    except ValueFormatError as error:
        raise _invalid(call, "date/time", text, error) from None


def _print_period(call: ToolCall, text: str, zone: tzinfo, now: int, shown: Shown) -> None:
    try:
        start, end = parse_period(text, zone, now)
    except ValueFormatError as error:
        raise _invalid(call, "interval", text, error) from None
    if call.as_xml:
        # Pacemaker's grammar (iso8601-2.38.rng) has both as elements, and no attributes.
        period = call.root.add("period")
        period.add("start", shown(start))
        period.add("end", shown(end))
    call.print_text(f"Period: {shown(start)} to {shown(end)}\n")


def _print_value(call: ToolCall, element: str, title: str, text: str) -> None:
    if call.as_xml:
        call.root.add(element, text)
    call.print_text(f"{title}: {text}\n")


def _invalid(call: ToolCall, kind: str, text: str, error: ValueFormatError) -> Failure:
    # Programs expect exactly one error message in the XML.
    details = () if call.as_xml or not text else (str(error),)
    return Failure(exit_codes.INVALID_PARAMETER, f"Invalid {kind} specified: {text}", details)


Shown = Callable[[tuple[int, tzinfo]], str]
