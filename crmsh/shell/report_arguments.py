"""The command line of `crm report`."""

from __future__ import annotations

import os
import re
import time

import msgspec
from msgspec import Struct

from cib.values.scalars import ValueFormatError
from ipc.transport.safe_decoding import from_json
from manage.common.option_parser import REQUIRED, Option, UsageError, help_text, parse
from manage.state.history.time_formats import parse_time
from manage.support_report.report_options import ReportRequest
from pengine.local_timezone import process_zone

DEFAULT_FRAME_S = 12 * 3600
OPTIONS = (
    Option("from", ("-f", "--from"), "start of the time range (default: 12 hours ago)", REQUIRED, "TIME"),
    Option("to", ("-t", "--to"), "end of the time range (default: now)", REQUIRED, "TIME"),
    Option("nodes", ("-n", "--nodes"), "collect from these nodes (default: all)", REQUIRED, "NODES"),
    Option("single", ("-S", "--single-node"), "collect from this node only"),
    Option("user", ("-u", "--user"), "log in to other nodes as this user", REQUIRED, "USER"),
    Option("ssh", ("-X", "--ssh-options"), "additional options for ssh", REQUIRED, "OPTIONS"),
    Option("log", ("-l", "--log"), "path of the cluster's log file, if ha.cf does not specify one", REQUIRED, "FILE"),
    Option("extra", ("-E", "--extra-log"), "include an additional log file", REQUIRED, "FILE"),
    Option("no-messages", ("-M", "--no-messages"), "omit the system log"),
    Option("traces", ("--traces",), "include agent traces, which can contain secrets that are not masked"),
    Option(
        "sanitize",
        ("-s", "--sanitize"),
        "accepted for compatibility, because secrets are always masked; with a PATTERN before DEST, the same as -p",
    ),
    Option(
        "pattern",
        ("-p", "--pattern"),
        "also mask parameters whose names match a pattern, such as secret_*",
        REQUIRED,
        "PATTERN",
    ),
    Option("looked-for", ("-L", "--look-for"), "also list log lines that match REGEX", REQUIRED, "REGEX"),
    Option("directory", ("-d", "--directory"), "create a directory instead of a .tar.bz2 archive"),
    Option("replace", ("-Z", "--replace"), "replace DEST if it exists"),
    Option("quick", ("-Q", "--quick"), "skip the analysis of the logs"),
    Option("crmsh", ("--for-crmsh",), "use the format that crmsh's history commands read"),
    Option("stream", ("--stream",), ""),
    Option("no-editor", ("-D", "--no-editor"), ""),
    Option("verbose", ("-v", "--verbose"), "show the progress and the time taken for each node"),
)
PACKED = ".tar.bz2"
COLLECTORS = {"__slave": "COMPRESS HB_REPORT DATA:::", "__collector": "COMPRESS CRM_REPORT DATA:::"}
"""The arguments with which crmsh (4.4, and later versions) requests a node's data, and the markers it expects."""
_CTIME = re.compile(r"[A-Z][a-z]{2} [A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d \d{4}")


def read_request(arguments: list[str]) -> ReportRequest:
    """Parse the arguments of `crm report`. Raise UsageError if they are invalid."""
    given = parse(OPTIONS, arguments)
    words, patterns = list(given.words), given.all("pattern")
    if given.has("sanitize") and len(words) == 2 and words[0] == _argument_after("-s", arguments):
        # crmsh's -s takes no value, but some callers pass a pattern after it.
        patterns.append(words.pop(0))
    if len(words) > 1:
        raise UsageError(f"one destination is expected, not {' '.join(words)}")
    now, zone = int(time.time()), process_zone()
    try:
        until = parse_time(given.get("to"), now, zone) if given.has("to") else now
        since = parse_time(given.get("from"), now, zone) if given.has("from") else until - DEFAULT_FRAME_S
    except ValueFormatError as error:
        raise UsageError(str(error)) from None
    if since >= until:
        raise UsageError("the time frame ends before it begins")
    looked_for = "|".join(given.all("looked-for"))
    try:
        re.compile(looked_for)
    except re.error as error:
        raise UsageError(f"-L: invalid regular expression '{looked_for}': {error}") from None
    name = words[0] if words else time.strftime("crm-report-%Y-%m-%d-%H%M%S")
    # crmsh's history level calls the installed `crm` with this combination of options.
    is_crmsh = given.has("replace") and given.has("quick") and _CTIME.fullmatch(given.get("from")) is not None
    return ReportRequest(
        destination=os.path.expanduser(name.removesuffix(PACKED).rstrip("/")), since=since, until=until,
        nodes=tuple(" ".join(given.all("nodes")).replace(",", " ").split()), single=given.has("single"),
        user=given.get("user"), ssh_options=tuple(" ".join(given.all("ssh")).split()), log=given.get("log"),
        extra_logs=tuple(" ".join(given.all("extra")).split()), messages=not given.has("no-messages"),
        patterns=tuple(patterns), directory=given.has("directory"), replace=given.has("replace"),
        analysis=not given.has("quick"), stream=given.has("stream"), looked_for=looked_for,
        verbose=given.has("verbose"), for_crmsh=is_crmsh or given.has("crmsh"), traces=given.has("traces"),
    )  # fmt: skip


class _Collection(Struct, frozen=True):
    """A data collection request that the original crmsh's `crm report` sends to each node, limited to the options that
    Pacekeeper uses.

    The format is defined in crmsh's report/core.py.
    """

    from_time: float
    to_time: float = 0
    extra_log_list: tuple[str, ...] = ()
    sensitive_regex_list: tuple[str, ...] = ()


def read_collection(collector: str, words: list[str]) -> ReportRequest:
    """Parse the arguments with which crmsh's `crm report` asks this node to collect its data.

    Raise UsageError if they are invalid.
    """
    text = " ".join(words)
    try:
        if collector == "__collector":
            told = from_json(text, _Collection)
        else:  # NAME=VALUE, where a value may be several words
            pairs = dict(each.partition("=")[::2] for each in re.split(r" (?=[A-Z_]+=)", text))
            patterns = re.findall(r"([^\s{},':]+)'?:", pairs.get("SANITIZE_RULE_DICT", ""))
            times = float(pairs.get("FROM_TIME", "")), float(pairs.get("TO_TIME", 0))
            told = _Collection(*times, tuple(pairs.get("EXTRA_LOGS", "").split()), tuple(patterns))
        since, until = int(told.from_time), int(told.to_time or time.time() + 1)
    except (ValueError, OverflowError, msgspec.MsgspecError) as error:
        raise UsageError(
            f"the argument {collector} is used internally by crmsh and requires a time range: {error}"
        ) from None
    # crmsh's list includes logs that may not exist, and its own configuration files.
    logs = tuple(name for name in told.extra_log_list if os.path.isfile(name) and not name.startswith("/etc/"))
    return ReportRequest(
        "", since, until, extra_logs=logs,
        messages=bool(told.extra_log_list), patterns=told.sensitive_regex_list, for_crmsh=True,
    )  # fmt: skip


def _argument_after(option: str, arguments: list[str]) -> str:
    place = arguments.index(option) + 1 if option in arguments else len(arguments)
    return arguments[place] if place < len(arguments) else ""


def usage() -> str:
    """Return the option list for the help page."""
    page = help_text("crm report", "", OPTIONS)
    return page[page.index("Options:") :]
