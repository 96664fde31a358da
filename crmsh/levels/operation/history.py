"""The `history` level: logs, incidents and past transitions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from crmsh.levels.framework.command_framework import Command, Level, commands
from ipc.lazy_import import on_demand

if TYPE_CHECKING:
    from crmsh.shell import history_configuration, history_filters, history_incidents, history_log, history_transition
else:
    history_filters = on_demand("crmsh.shell.history_filters")
    history_configuration = on_demand("crmsh.shell.history_configuration")
    history_incidents = on_demand("crmsh.shell.history_incidents")
    history_log = on_demand("crmsh.shell.history_log")
    history_transition = on_demand("crmsh.shell.history_transition")


_N = "transition"
_OUTAGES = "[--since TIME] [--json|--csv] [SERVICE…]"
LEVEL = Level(
    name="history",
    summary="examine logs, incidents and past transitions",
    commands=commands(
        Command("source", history_filters.source, "source [live|FILE|DIRECTORY]",
                "select the history source: this node or a saved report", maximum=1, arguments=("live", "file"),
                example="source /tmp/outage.tar.bz2"),
        Command("limit", history_filters.limit, "limit [FROM [TO]]", "set the time range", aliases=("timeframe",),
                maximum=2, arguments=("now|today|yesterday|1h|2h|12h|1d", "now|today"),
                example="limit 'Mar 1 10:15' 11:30"),
        Command("refresh", history_filters.refresh, "refresh", "reload the history source", maximum=1,
                arguments=("force",), example="refresh"),
        Command("detail", history_filters.detail, "detail LEVEL", "set how much of the log is shown", minimum=1,
                maximum=1, arguments=("0|1",), example="detail 1"),
        Command("info", history_filters.info, "info", "summarise the history source and the current filters", maximum=0,
                example="info"),
        Command("setnodes", history_filters.setnodes, "setnodes [NODE…]", "restrict the history to some nodes",
                arguments=("past-node",), repeat=True, example="setnodes n1 n2"),
        Command("exclude", history_filters.exclude, "exclude [REGEX|clear|show]", "hide log lines that match a pattern",
                maximum=1, arguments=("clear|show",), example="exclude 'link[.]'"),
        Command("session", history_filters.saved_session, "session [{save|load|delete} NAME]",
                "save or load the history source and filters", maximum=2,
                arguments=("save|load|delete", "saved-session"), example="session save outage"),
        Command("log", history_log.log, "log [NODE…]", "show the merged logs of the nodes", arguments=("past-node",),
                repeat=True, example="log n1"),
        Command("events", history_log.events, "events",
                "show important events, such as failures and membership changes", maximum=0, example="events"),
        Command("incidents", history_incidents.incidents, f"incidents {_OUTAGES}",
                "show incidents with their causes, recovery and downtime", arguments=("--since|--json|--csv",),
                repeat=True, example="incidents --since yesterday"),
        Command("availability", history_incidents.availability, f"availability {_OUTAGES}",
                "show the availability and downtime of each service", arguments=("--since|--json|--csv",), repeat=True,
                example="availability --since 2026-01-01 --csv"),
        Command("resource", history_log.resource, "resource RSC…", "show the log entries about resources", minimum=1,
                arguments=("resource",), repeat=True, example="resource vip"),
        Command("node", history_log.node, "node NODE…", "show the log entries about nodes", minimum=1,
                arguments=("node",), repeat=True, example="node n2"),
        Command("transitions", history_transition.transitions, "transitions",
                "list transitions with their times and actions", maximum=0, example="transitions"),
        Command("transition", history_transition.transition,
                "transition [N] [nograph] [v] [scores] | transition {log|tags|showdot} [N]",
                "show the actions, log or graph of a transition", maximum=4, arguments=("transition-part", _N),
                repeat=True, example="transition 444 scores"),
        Command("latest", history_transition.latest, "latest", "show the last transition and its log", maximum=0,
                example="latest"),
        Command("explain", history_transition.explain, "explain N RSC [NODE]",
                "explain a resource's placement in a past transition", minimum=2, maximum=3,
                arguments=(_N, "resource", "node"), example="explain 444 vip n2"),
        Command("peinputs", history_transition.peinputs, "peinputs [NUMBER|FIRST:LAST]… [v]",
                "list the saved scheduler inputs", arguments=(_N,), repeat=True, example="peinputs 440:444 v"),
        Command("show", history_configuration.show, "show [N [status]]",
                "show the configuration or status before a transition", maximum=2, arguments=(_N, "status"),
                example="show 444 status"),
        Command("graph", history_configuration.graph, "graph [N [actions] [dot] [FILE [svg|png|…]]]",
                "draw a past configuration or transition with Graphviz", maximum=5,
                arguments=(_N, "actions|dot", "file", "svg|png|pdf"), example="graph 444 actions plan.svg svg"),
        Command("diff", history_configuration.diff, "diff {N|live} {N|live} [status]",
                "compare the configuration or status at two transitions", minimum=2, maximum=3,
                arguments=(_N, _N, "status"), example="diff 443 444"),
        Command("wdiff", history_configuration.wdiff, "wdiff {N|live} {N|live} [status]",
                "compare two transitions word by word", minimum=2, maximum=3, arguments=(_N, _N, "status"),
                example="wdiff 443 live"),
    ),
)  # fmt: skip
