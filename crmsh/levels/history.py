"""The history level: what happened when, and why."""

from __future__ import annotations

from functools import partial

from crmsh.levels.framework import Command, Level, commands, later

_choice = partial(later, "crmsh.shell.history_choice")
_logs = partial(later, "crmsh.shell.history_log")
_transitions = partial(later, "crmsh.shell.history_transition")
_incidents = partial(later, "crmsh.shell.history_incidents")
_configurations = partial(later, "crmsh.shell.history_configuration")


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
        Command("source", _choice("source"), "source [live|FILE|DIRECTORY]", "read this node's files, or a report",
                maximum=1, arguments=("live", "file"), example="source /tmp/outage.tar.bz2"),
        Command("limit", _choice("limit"), "limit [FROM [TO]]", "the time frame", aliases=("timeframe",), maximum=2,
                arguments=("now|today|yesterday|1h|2h|12h|1d", "now|today"), example="limit 'Mar 1 10:15' 11:30"),
        Command("refresh", _choice("refresh"), "refresh", "read the source again", maximum=1, arguments=("force",),
                example="refresh"),
        Command("detail", _choice("detail"), "detail LEVEL", "how much logs show: 0 is what matters, 1 everything",
                minimum=1, maximum=1, arguments=("0|1",), example="detail 1"),
        Command("info", _choice("info"), "info", "what is looked at, and what there is", maximum=0, example="info"),
        Command("setnodes", _choice("setnodes"), "setnodes [NODE…]", "look at some nodes alone",
                arguments=("past-node",), repeat=True, example="setnodes n1 n2"),
        Command("exclude", _choice("exclude"), "exclude [REGEX|clear|show]", "leave lines out of all logs", maximum=1,
                arguments=("clear|show",), example="exclude 'link[.]'"),
        Command("session", _choice("saved_session"), "session [{save|load|delete} NAME]",
                "keep what is looked at under a name", maximum=2, arguments=("save|load|delete", "saved-session"),
                example="session save outage"),
        Command("log", _logs("log"), "log [NODE…]", "the logs of all nodes in one", arguments=("past-node",),
                repeat=True, example="log n1"),
        Command("events", _logs("events"), "events", "what changed or went wrong", maximum=0, example="events"),
        Command("incidents", _incidents("incidents"), f"incidents {_OUTAGES}",
                "what went wrong, what the cluster did, and what was away", arguments=("--since|--json|--csv",),
                repeat=True, example="incidents --since yesterday", more=_about_outages),
        Command("availability", _incidents("availability"), f"availability {_OUTAGES}",
                "how often, how long and why each service was away", arguments=("--since|--json|--csv",),
                repeat=True, example="availability --since 2026-01-01 --csv", more=_about_outages),
        Command("resource", _logs("resource"), "resource RSC…", "what happened to resources", minimum=1,
                arguments=("resource",), repeat=True, example="resource vip"),
        Command("node", _logs("node"), "node NODE…", "what happened to nodes", minimum=1, arguments=("node",),
                repeat=True, example="node n2"),
        Command("transitions", _transitions("transitions"), "transitions",
                "each transition in a line: when, how long, what", maximum=0, example="transitions"),
        Command("transition", _transitions("transition"),
                "transition [N] [nograph] [v] [scores] | transition {log|tags|showdot} [N]",
                "what a transition did; its log; words for what went on in it", maximum=4,
                arguments=("transition-part", _N), repeat=True, example="transition 444 scores", more=_naming),
        Command("latest", _transitions("latest"), "latest", "the last transition and its log", maximum=0,
                example="latest"),
        Command("explain", _transitions("explain"), "explain N RSC [NODE]",
                "why a resource was placed so in a transition", minimum=2, maximum=3,
                arguments=(_N, "resource", "node"), example="explain 444 vip n2", more=_naming),
        Command("peinputs", _transitions("peinputs"), "peinputs [NUMBER|FIRST:LAST]… [v]",
                "files with what the policy engine decided about", arguments=(_N,), repeat=True,
                example="peinputs 440:444 v"),
        Command("show", _configurations("show"), "show [N [status]]",
                "the configuration, or what ran where, before it", maximum=2, arguments=(_N, "status"),
                example="show 444 status", more=_naming),
        Command("graph", _configurations("graph"), "graph [N [actions] [dot] [FILE [svg|png|…]]]",
                "the configuration, or the actions, for Graphviz", maximum=5,
                arguments=(_N, "actions|dot", "file", "svg|png|pdf"), example="graph 444 actions plan.svg svg",
                more=_naming),
        Command("diff", _configurations("diff"), "diff {N|live} {N|live} [status]",
                "what differs between two transitions", minimum=2, maximum=3, arguments=(_N, _N, "status"),
                example="diff 443 444", more=_naming),
        Command("wdiff", _configurations("wdiff"), "wdiff {N|live} {N|live} [status]", "the same word by word",
                minimum=2, maximum=3, arguments=(_N, _N, "status"), example="wdiff 443 live", more=_naming),
    ),
)  # fmt: skip
