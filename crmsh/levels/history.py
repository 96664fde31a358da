"""The `history` level: logs, incidents and past transitions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from crmsh.levels.framework import Command, Level, commands
from ipc.on_demand import on_demand

if TYPE_CHECKING:
    from crmsh.shell import history_choice, history_configuration, history_incidents, history_log, history_transition
else:
    history_choice = on_demand("crmsh.shell.history_choice")
    history_configuration = on_demand("crmsh.shell.history_configuration")
    history_incidents = on_demand("crmsh.shell.history_incidents")
    history_log = on_demand("crmsh.shell.history_log")
    history_transition = on_demand("crmsh.shell.history_transition")


def _naming() -> str:
    return "N is a transition's number, -1 for the one before the last, NODE:NUMBER where several have it, or a file."


def _about_outages() -> str:
    return """\
Without --since or a 'limit' the last 30 days are told; nodes keep two years.
A service was away at least from the first look that found it bad until what
brought it back began, and at most from the last good look to the next one.
Time in maintenance, or stopped on request for more than 5 minutes, is no outage."""


_N = "transition"
_OUTAGES = "[--since TIME] [--json|--csv] [SERVICE…]"
LEVEL = Level(
    name="history",
    summary="what happened when, and why",
    commands=commands(
        Command("source", history_choice.source, "source [live|FILE|DIRECTORY]", "read this node's files, or a report",
                maximum=1, arguments=("live", "file"), example="source /tmp/outage.tar.bz2"),
        Command("limit", history_choice.limit, "limit [FROM [TO]]", "the time frame", aliases=("timeframe",), maximum=2,
                arguments=("now|today|yesterday|1h|2h|12h|1d", "now|today"), example="limit 'Mar 1 10:15' 11:30"),
        Command("refresh", history_choice.refresh, "refresh", "read the source again", maximum=1, arguments=("force",),
                example="refresh"),
        Command("detail", history_choice.detail, "detail LEVEL", "how much logs show: 0 is what matters, 1 everything",
                minimum=1, maximum=1, arguments=("0|1",), example="detail 1"),
        Command("info", history_choice.info, "info", "what is looked at, and what there is", maximum=0, example="info"),
        Command("setnodes", history_choice.setnodes, "setnodes [NODE…]", "look at some nodes alone",
                arguments=("past-node",), repeat=True, example="setnodes n1 n2"),
        Command("exclude", history_choice.exclude, "exclude [REGEX|clear|show]", "leave lines out of all logs",
                maximum=1,
                arguments=("clear|show",), example="exclude 'link[.]'"),
        Command("session", history_choice.saved_session, "session [{save|load|delete} NAME]",
                "keep what is looked at under a name", maximum=2, arguments=("save|load|delete", "saved-session"),
                example="session save outage"),
        Command("log", history_log.log, "log [NODE…]", "the logs of all nodes in one", arguments=("past-node",),
                repeat=True, example="log n1"),
        Command("events", history_log.events, "events", "what changed or went wrong", maximum=0, example="events"),
        Command("incidents", history_incidents.incidents, f"incidents {_OUTAGES}",
                "what went wrong, what the cluster did, and what was away", arguments=("--since|--json|--csv",),
                repeat=True, example="incidents --since yesterday", more=_about_outages),
        Command("availability", history_incidents.availability, f"availability {_OUTAGES}",
                "how often, how long and why each service was away", arguments=("--since|--json|--csv",),
                repeat=True, example="availability --since 2026-01-01 --csv", more=_about_outages),
        Command("resource", history_log.resource, "resource RSC…", "what happened to resources", minimum=1,
                arguments=("resource",), repeat=True, example="resource vip"),
        Command("node", history_log.node, "node NODE…", "what happened to nodes", minimum=1, arguments=("node",),
                repeat=True, example="node n2"),
        Command("transitions", history_transition.transitions, "transitions",
                "each transition in a line: when, how long, what", maximum=0, example="transitions"),
        Command("transition", history_transition.transition,
                "transition [N] [nograph] [v] [scores] | transition {log|tags|showdot} [N]",
                "what a transition did; its log; words for what went on in it", maximum=4,
                arguments=("transition-part", _N), repeat=True, example="transition 444 scores", more=_naming),
        Command("latest", history_transition.latest, "latest", "the last transition and its log", maximum=0,
                example="latest"),
        Command("explain", history_transition.explain, "explain N RSC [NODE]",
                "why a resource was placed so in a transition", minimum=2, maximum=3,
                arguments=(_N, "resource", "node"), example="explain 444 vip n2", more=_naming),
        Command("peinputs", history_transition.peinputs, "peinputs [NUMBER|FIRST:LAST]… [v]",
                "files with what the policy engine decided about", arguments=(_N,), repeat=True,
                example="peinputs 440:444 v"),
        Command("show", history_configuration.show, "show [N [status]]",
                "the configuration, or what ran where, before it", maximum=2, arguments=(_N, "status"),
                example="show 444 status", more=_naming),
        Command("graph", history_configuration.graph, "graph [N [actions] [dot] [FILE [svg|png|…]]]",
                "the configuration, or the actions, for Graphviz", maximum=5,
                arguments=(_N, "actions|dot", "file", "svg|png|pdf"), example="graph 444 actions plan.svg svg",
                more=_naming),
        Command("diff", history_configuration.diff, "diff {N|live} {N|live} [status]",
                "what differs between two transitions", minimum=2, maximum=3, arguments=(_N, _N, "status"),
                example="diff 443 444", more=_naming),
        Command("wdiff", history_configuration.wdiff, "wdiff {N|live} {N|live} [status]", "the same word by word",
                minimum=2, maximum=3, arguments=(_N, _N, "status"), example="wdiff 443 live", more=_naming),
    ),
)  # fmt: skip
