"""The options of `crm_simulate` and their parsing."""

from __future__ import annotations

from crmsh.invocation.tool_runner import Tool
from ipc.text.integer_parsing import is_number
from manage.common.option_parser import REQUIRED, Option, Parsed, UsageError
from manage.state.simulation.injected_events import (
    ACTIVATING,
    FAILING,
    GRANTING,
    OFFLINE,
    ONLINE,
    REVOKING,
    STANDBY,
    Injections,
    NodeModified,
    ResultInjected,
    TicketModified,
    parse_flag,
)
from pengine.simulation.graph_execution import OperationFailure

_O, _E, _A, _S = "Operations", "Synthetic cluster events", "Artifacts", "Data source"
_NOTES = """
Operation specification:
  OPSPEC is RESOURCE_TASK_INTERVAL@NODE=RC, where INTERVAL is in milliseconds and RC is the agent's OCF exit code.
  For example, memcached_monitor_20000@alpha=7 is a recurring monitor that finds memcached stopped on alpha.

Examples:
    # Simulate that monitor result, followed by a failed stop.
    crm_simulate -LS --op-inject memcached_monitor_20000@alpha=7 --op-fail memcached_stop_0@alpha=1 \\
        --save-output /tmp/after.xml
    # Simulate the cluster's response to the failed stop.
    crm_simulate -S --xml-file /tmp/after.xml
"""
TOOL = Tool(
    "crm_simulate",
    "simulate the cluster's response to events, without changing anything",
    (
        Option("run", ("-R", "--run"), "run the scheduler and show the planned actions", section=_O),
        Option("simulate", ("-S", "--simulate"), "like --run, and show each action and the resulting status",
               section=_O),
        Option("in-place", ("-X", "--in-place"), "like --simulate, and store the result in the input file", section=_O),
        Option("show-attrs", ("-A", "--show-attrs"), "show node attributes", section=_O),
        Option("show-failcounts", ("-c", "--show-failcounts"), "show fail counts and failed actions", section=_O),
        Option("show-scores", ("-s", "--show-scores"), "show the assignment scores", section=_O),
        Option("show-utilization", ("-U", "--show-utilization"), "show node capacities and their use", section=_O),
        Option("explain", ("--explain",), "explain a resource's placement; a node name may follow", REQUIRED, "RSC",
               section=_O),
        Option("as-pacekeeper", ("--as-pacekeeper",),
               "treat resources of the unsupported classes upstart and nagios as unmanaged (always on "
"for the live CIB)",
               section=_O),
        Option("profile", ("-P", "--profile"), "process all XML files in DIR and show how long each takes", REQUIRED,
               "DIR", section=_O),
        Option("repeat", ("-N", "--repeat"), "with --profile: process each file N times", REQUIRED, "N", section=_O),
        # These two are accepted for compatibility. Their behaviour is always on, as in Pacemaker.
        Option("pending", ("-j", "--pending"), ""),
        Option("fancy", ("--text-fancy",), ""),
        Option("node-up", ("-u", "--node-up"), "bring a node online, adding it if it is unknown", REQUIRED, "NODE",
               section=_E),
        Option("node-down", ("-d", "--node-down"), "take a node offline", REQUIRED, "NODE", section=_E),
        Option("node-fail", ("-f", "--node-fail"), "mark a node as failed", REQUIRED, "NODE", section=_E),
        Option("op-inject", ("-i", "--op-inject"), "inject an operation result", REQUIRED, "OPSPEC", section=_E),
        Option("op-fail", ("-F",
               "--op-fail"), "make an operation fail with the given result; the simulated transition ends there",
               REQUIRED, "OPSPEC", section=_E),
        Option("set-datetime", ("-t", "--set-datetime"), "simulate at this time (ISO 8601)", REQUIRED, "DATETIME",
               section=_E),
        Option("quorum", ("-q", "--quorum"), "whether the cluster has quorum: true or false", REQUIRED, "QUORUM",
               section=_E),
        Option("watchdog", ("-w", "--watchdog"), "whether a watchdog device is active: true or false", REQUIRED,
               "DEVICE", section=_E),
        Option("ticket-grant", ("-g", "--ticket-grant"), "grant a ticket", REQUIRED, "TICKET", section=_E),
        Option("ticket-revoke", ("-r", "--ticket-revoke"), "revoke a ticket", REQUIRED, "TICKET", section=_E),
        Option("ticket-standby", ("-b", "--ticket-standby"), "put a ticket in standby", REQUIRED, "TICKET", section=_E),
        Option("ticket-activate", ("-e", "--ticket-activate"), "activate a ticket", REQUIRED, "TICKET", section=_E),
        Option("save-input", ("-I", "--save-input"), "save the input CIB, including injected events", REQUIRED, "FILE",
               section=_A),
        Option("save-output", ("-O", "--save-output"), "save the resulting CIB", REQUIRED, "FILE", section=_A),
        Option("save-graph", ("-G", "--save-graph"), "save the transition graph as XML", REQUIRED, "FILE", section=_A),
        Option("save-dotfile", ("-D", "--save-dotfile"), "save the transition graph in the DOT language", REQUIRED,
               "FILE", section=_A),
        Option("all-actions", ("-a", "--all-actions"), "include optional actions in the DOT file", section=_A),
        Option("live-check", ("-L", "--live-check"), "use the live CIB (default)", section=_S),
        Option("xml-file", ("-x", "--xml-file"), "read the CIB from FILE (.bz2 is supported; - is standard input)",
               REQUIRED, "FILE", section=_S),
        Option("xml-pipe", ("-p", "--xml-pipe"), "read the CIB from standard input", section=_S),
        Option("quiet", ("-Q", "--quiet"), "show only the requested output", section="General"),
        Option("verbose", ("-V", "--verbose"), "label each action in the DOT file with its number", section="General"),
        Option("help", ("-h", "-?", "--help", "--help-all", "--help-output", "--help-operations", "--help-synthetic",
                        "--help-artifact", "--help-source"), "show this help", section="General"),
    ),
    usage="[options] [--explain RSC [NODE]]",
    words=True,
    notes=_NOTES,
    about=lambda: "scheduler: plain Python\n",
    is_private=True,
)  # fmt: skip
_NODES = (("node-up", ONLINE), ("node-down", OFFLINE), ("node-fail", FAILING))
_TICKETS = (
    ("ticket-grant", GRANTING),
    ("ticket-revoke", REVOKING),
    ("ticket-standby", STANDBY),
    ("ticket-activate", ACTIVATING),
)
_SHOWS_DECISION = ("run", "explain", "show-scores", "show-utilization", "save-graph", "save-dotfile")
_SIMULATES = ("simulate", "in-place", "op-fail")
LIVE, STANDARD_INPUT = "", "-"


class Arguments:
    """The parsed command line of `crm_simulate`."""

    __slots__ = (
        "all_actions",
        "as_pacekeeper",
        "attributes",
        "date",
        "decide",
        "dot",
        "explain",
        "explain_node",
        "failcounts",
        "failures",
        "graph",
        "in_place",
        "injections",
        "profile",
        "quiet",
        "repeat",
        "save_input",
        "save_output",
        "scores",
        "simulate",
        "source",
        "unread",
        "utilization",
        "verbose",
    )

    def __init__(self, given: Parsed) -> None:
        """Interpret the options. Raise UsageError for invalid values or combinations."""
        self.simulate = any(given.has(name) for name in _SIMULATES)
        self.decide = self.simulate or any(given.has(name) for name in _SHOWS_DECISION)
        self.in_place = given.has("in-place")
        self.attributes = given.has("show-attrs")
        self.failcounts = given.has("show-failcounts")
        self.scores = given.has("show-scores")
        self.utilization = given.has("show-utilization")
        self.all_actions = given.has("all-actions")
        asks_more = self.simulate or any(given.has(name) for name in _SHOWS_DECISION if name != "explain")
        self.quiet = given.has("quiet") or (given.has("explain") and not asks_more)
        self.verbose = given.has("verbose")
        self.date = given.get("set-datetime") if given.has("set-datetime") else None
        self.graph = given.get("save-graph")
        self.dot = given.get("save-dotfile")
        self.save_input = given.get("save-input")
        self.save_output = given.get("save-output")
        self.explain = given.get("explain")
        self.explain_node = given.words[0] if given.words else ""
        if self.explain and len(given.words) > 1:
            raise UsageError(f"unexpected argument '{given.words[-1]}'")
        self.unread: list[str] = []
        """Warnings about invalid OPSPECs. Like Pacemaker, the simulation continues without them."""
        self.profile = given.get("profile")
        self.repeat = _number("--repeat", given.get("repeat", "1"))
        self.source = _source(given)
        """The input file, or `LIVE` for the CIB that the environment selects."""
        self.as_pacekeeper = given.has("as-pacekeeper")
        self.failures: tuple[OperationFailure, ...] = tuple(each.result for each in self._results(given.all("op-fail")))
        self.injections = _injections(given)
        self.injections.results = self._results(given.all("op-inject"))
        if self.explain and given.get("output-as", "text") != "text":
            raise UsageError("--explain supports only text output")
        if self.in_place and self.source == STANDARD_INPUT:
            raise UsageError("--in-place cannot write to standard input: use --save-output")
        if self.in_place and self.save_output:
            raise UsageError("--in-place and --save-output cannot be used together")

    def _results(self, specs: list[str]) -> list[ResultInjected]:
        results = []
        for spec in specs:
            try:
                results.append(ResultInjected(spec))
            except UsageError as error:
                self.unread.append(f"{error.text}; ignoring it")
        return results


def _number(option: str, value: str) -> int:
    if not is_number(value) or not int(value):
        raise UsageError(f"Option {option} has the value '{value}', expected a positive integer")
    return int(value)


def _source(given: Parsed) -> str:
    """Return the source of the CIB. If several options name one, the last wins."""
    source = LIVE
    for name, value in given.given:
        if name == "xml-file":
            source = value
        elif name == "xml-pipe":
            source = STANDARD_INPUT
        elif name == "live-check":
            source = LIVE
    return source


def _injections(given: Parsed) -> Injections:
    injections = Injections()
    if given.has("quorum"):
        injections.quorum = parse_flag("--quorum", given.get("quorum"))
    if given.has("watchdog"):
        injections.watchdog = parse_flag("--watchdog", given.get("watchdog"))
    injections.nodes = [NodeModified(action, node) for name, action in _NODES for node in given.all(name)]
    injections.tickets = [TicketModified(action, ticket) for name, action in _TICKETS for ticket in given.all(name)]
    return injections
