"""`corosync-cmapctl` for the native stack: the cluster name, nodes, timeouts and votes as cmap keys."""

from __future__ import annotations

import sys
from collections.abc import Callable
from itertools import pairwise
from typing import NamedTuple

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.tools.corosync_emulation import POLL_S, StackSnapshot, changes, query_stack
from crmsh.tools.corosync_passthrough import exec_real_tool
from ipc import exit_codes
from ipc.system.waiting import wait_for
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.common.option_parser import REQUIRED, Option, UsageError
from manage.health.node_checks.link_status import votes_needed

_ONLY_READ = "the cmap keys are read-only; use 'crm' to configure this cluster"
_UNBLOCK = ["quorum.cancel_wait_for_all", "u8", "1"]
_UNBLOCK_S = 5
"""How long to wait for quorum. The messaging layer learns of a fencing confirmation after a short delay."""
TOOL = Tool(
    "corosync-cmapctl",
    "show the cluster settings as Corosync cmap keys",
    (
        Option("get", ("-g",), "print the keys whose full names are given (by default, the names are prefixes)"),
        Option("quiet", ("-q",), "with -g: print only the value"),
        Option("track", ("-t",), "print the changes of these keys, until interrupted"),
        Option("track-prefix", ("-T",), "like -t, for all keys with these prefixes"),
        Option("map", ("-m",), "the map to read; only icmap is supported", REQUIRED, "MAP"),
        Option("binary", ("-b",), "ignored: no value is binary"),
        Option(
            "set",
            ("-s",),
            f"set a key; the only supported setting is '{' '.join(_UNBLOCK)}', which 'pcs quorum unblock' uses",
        ),
        Option("delete", ("-d",), ""),
        Option("delete-prefix", ("-D",), ""),
        Option("load", ("-p",), "", REQUIRED, "FILE"),
        Option("clear", ("-C",), ""),
        Option("version", ("-V", "--version"), "print the version"),
        Option("verbose", ("--verbose",), "ignored"),
        Option("help", ("-h", "--help"), "show this help"),
    ),
    usage="[options] [KEY…]",
    words=True,
    formats=("text",),
    refused={
        "delete": _ONLY_READ,
        "delete-prefix": _ONLY_READ,
        "load": _ONLY_READ,
        "clear": "packet statistics are not available",
    },
)


class KeyValue(NamedTuple):
    """A cmap value and its Corosync type."""

    kind: str
    text: str


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    exec_real_tool(TOOL.name, argv)
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given, words = call.given, call.given.words
    if given.get("map", "icmap") != "icmap":
        raise Failure(
            exit_codes.UNIMPLEMENTED, f"there is no map '{given.get('map')}': packet statistics are not available"
        )
    if not words and any(map(given.has, ("get", "set", "track", "track-prefix"))):
        raise UsageError("a key is required")
    if given.has("set"):
        return _unblock(words)
    if given.has("track") or given.has("track-prefix"):
        _track(call, lambda key: key in words if given.has("track") else key.startswith(tuple(words)))
    values = values_of(query_stack())
    for key in words if given.has("get") else ():
        if key not in values:
            # pcs looks for the name of the error.
            raise Failure(exit_codes.ERROR, f"there is no key {key}. Error CS_ERR_NOT_EXIST")
        call.print_text(f"{values[key].text}\n" if given.has("quiet") else _line(key, values[key]))
    if given.has("get"):
        return exit_codes.OK
    lines = [_line(key, value) for key, value in values.items() if key.startswith(tuple(words) or "")]
    call.print_text("".join(lines))
    return exit_codes.OK if lines else exit_codes.ERROR


def _line(key: str, value: KeyValue) -> str:
    return f"{key} ({value.kind}) = {value.text}\n"


def _unblock(words: list[str]) -> int:
    """Handle the `corosync-cmapctl` call that `pcs quorum unblock` makes.

    No key needs to be set: pcs has already declared the absent nodes down, which is enough to unblock quorum. This
    function only waits for that to take effect.
    """
    if words != _UNBLOCK:
        raise Failure(exit_codes.UNIMPLEMENTED, f"option --set: {_ONLY_READ}")
    if not wait_for(lambda: not _waits(query_stack()), _UNBLOCK_S, POLL_S):
        raise Failure(exit_codes.ERROR, query_stack().status.quorum.why)
    return exit_codes.OK


def _waits(seen: StackSnapshot) -> bool:
    """Return whether the partition has enough votes for quorum, but is denied quorum because it is still waiting for
    other nodes to join.
    """
    quorum = seen.status.quorum
    return not quorum.quorate and quorum.votes >= (1 if quorum.expected == 2 else votes_needed(quorum))


def _track(call: ToolCall, is_wanted: Callable[[str], bool]) -> None:
    states = ({key: value for key, value in values_of(seen).items() if is_wanted(key)} for seen in changes())
    for before, now in pairwise(states):
        for key, value in (before | now).items():
            if before.get(key) != now.get(key):
                verb = "delete" if key not in now else "modify" if key in before else "create"
                call.print_text(f"{verb}> {_line(key, value)}")
        sys.stdout.flush()


def values_of(seen: StackSnapshot) -> dict[str, KeyValue]:
    """Return the emulated Corosync cmap keys and their values.

    Only the keys in cmap_keys(7) that have an equivalent in Pacekeeper's native stack are included.
    """
    status, here = seen.status, set(seen.members)
    found: dict[str, KeyValue] = {}

    def put(key: str, value: str | int, kind: str = "u32") -> None:
        found[key] = KeyValue("str" if isinstance(value, str) else kind, str(value))

    def as_number(identity: str) -> str | int:
        return int(identity) if is_number(identity) else identity

    for number, (name, identity) in enumerate(seen.ids.items()):
        if name == status.node:
            put("nodelist.local_node_pos", number)
        put(f"nodelist.node.{number}.name", name)
        put(f"nodelist.node.{number}.nodeid", as_number(identity))
        put(f"nodelist.node.{number}.ring0_addr", name)
    put("quorum.provider", "corosync_votequorum")
    put("quorum.expected_votes", status.quorum.expected)
    put("quorum.two_node", int(status.quorum.expected == 2), "u8")
    if status.deadtime_ms:
        # Detecting a lost node takes deadtime, and agreeing on the new view may take as long again.
        for key in ("totem.consensus", "totem.token"):
            put(f"runtime.config.{key}", status.deadtime_ms)
            put(key, status.deadtime_ms)
    for name, identity in seen.ids.items():
        known = [(number, ring.addresses[name]) for number, ring in enumerate(seen.rings) if name in ring.addresses]
        if known:
            put(f"runtime.members.{identity}.ip", "".join(f"r({number}) ip({address}) " for number, address in known))
        put(f"runtime.members.{identity}.status", "joined" if name in here else "left")
    if numbers := [int(identity) for name, identity in seen.ids.items() if name in here and is_number(identity)]:
        put("runtime.votequorum.highest_node_id", max(numbers))
        put("runtime.votequorum.lowest_node_id", min(numbers))
    put("runtime.votequorum.ev_barrier", status.quorum.expected)
    put("runtime.votequorum.this_node_id", as_number(seen.own_id))
    put("runtime.votequorum.two_node", int(status.quorum.expected == 2), "u8")
    put("runtime.votequorum.wait_for_all_status", int(_waits(seen)), "u8")
    put("totem.cluster_name", seen.name)
    put("totem.transport", "udpu")
    put("totem.version", 2)
    return dict(sorted(found.items(), key=lambda item: item[0].partition(".")[0]))
