"""`crm_report`: `crm report` with the options of Pacemaker's tool, which sosreport uses."""

from __future__ import annotations

import sys
import time

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.shell import crm
from manage.common.option_parser import REQUIRED, Option, UsageError

_SAME = {"from": "-f", "to": "-t", "nodes": "-n", "log": "-E", "pattern": "-p", "looked-for": "-L", "user": "-u"}
"""The `crm report` equivalents of the options that take a value."""
TOOL = Tool(
    "crm_report",
    "collect logs and configuration for troubleshooting",
    (
        Option("from", ("-f", "--from"), "start of the time range (default: 12 hours ago)", REQUIRED, "TIME"),
        Option("to", ("-t", "--to"), "end of the time range (default: now)", REQUIRED, "TIME"),
        Option("nodes", ("-n", "--nodes"), "collect from these nodes (default: all)", REQUIRED, "NODES"),
        Option("single", ("-S", "--single-node"), "collect from this node only"),
        Option("log", ("-l", "--logfile"), "include an additional log file", REQUIRED, "FILE"),
        Option("no-messages", ("-M",), "omit the system log"),
        Option("pattern", ("-p",), "also mask parameters whose names match PATTERN", REQUIRED, "PATTERN"),
        Option("looked-for", ("-L",), "also list log lines that match REGEX", REQUIRED, "REGEX"),
        Option("user", ("-u", "--user"), "log in to other nodes as this user", REQUIRED, "USER"),
        Option("directory", ("-d", "--as-directory"), "create a directory instead of a .tar.bz2 archive"),
        Option("dest", ("--dest",), "path of the report", REQUIRED, "DEST"),
        Option("cluster", ("-c", "--cluster"), "ignored", REQUIRED, "TYPE"),
        Option("corosync", ("-C", "--corosync"), "ignored"),
        Option("depth", ("-D", "--max-depth"), "ignored", REQUIRED, "NUMBER"),
        Option("sos-mode", ("--sos-mode",), "ignored"),
        Option("rsh", ("-e", "--rsh"), "", REQUIRED, "COMMAND"),
        Option("cts", ("-T", "--cts", "--cts-log"), "", REQUIRED, "TEST"),
        Option("version", ("-v", "-$", "--version"), "print the version"),
        Option("help", ("-h", "-?", "--help", "--help-all"), "show this help"),
    ),
    usage="[options] [DEST]",
    formats=("text",),
    words=True,
    refused={
        "rsh": "a custom remote shell is not supported; other nodes are reached through the cluster or over ssh",
        "cts": "Pacemaker's Cluster Test Suite is not supported",
    },
)


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = call.given
    places = [*given.all("dest"), *given.words]
    if len(places) > 1:
        raise UsageError(f"one destination is expected, not {' '.join(places)}")
    words = [word for key, name in _SAME.items() for value in given.all(key) for word in (name, value)]
    for key, name in (("single", "-S"), ("no-messages", "-M"), ("directory", "-d"), ("verbose", "-v")):
        words += [name] if given.has(key) else []
    return crm.main(["report", *words, places[0] if places else time.strftime("pcmk-%a-%d-%b-%Y")])


if __name__ == "__main__":
    sys.exit(main())
