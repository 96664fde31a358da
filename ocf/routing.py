"""Resource agent for routes and policy routing rules that fail over with a virtual IP."""

import re
import sys
from itertools import pairwise
from pathlib import Path

from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import iproute
from ocf.state_file import read_state, write_state

_PROTOCOL = "18"
"""RTPROT_KEEPALIVED. It distinguishes the resource's routes and rules from similar entries of the machine."""
_VERBS = ("add", "append", "prepend")
_PREFERENCE = ("preference", "priority", "pref", "prio", "order")
_IPV6 = re.compile(r"[0-9a-f.]*:[0-9a-f.]*:[0-9a-f:.]*(/\d+)?", re.IGNORECASE)
_ALREADY_EXISTS = ("File exists",)
_UNREACHABLE = re.compile(
    "Network is (unreachable|down)|No route to host|Nexthop has invalid gateway|is not up|Cannot find device"
    "|No such device|Invalid (prefsrc|source) address"
)
"""The errors that occur while an interface, or its link or address, is missing."""
_REFUSED = ("not permitted", "Permission denied")
"""The errors that make a removal fail. Any other error means that the entry does not exist."""
_ROUTE_TYPES = (
    "unicast",
    "local",
    "broadcast",
    "multicast",
    "anycast",
    "throw",
    "unreachable",
    "prohibit",
    "blackhole",
)
_ROUTE_SELECTORS = (
    "table",
    "vrf",
    "tos",
    "dsfield",
    "from",
    "via",
    "dev",
    "oif",
    "src",
    "metric",
    "priority",
    "preference",
)
_RULE_MATCHES = ("from", "to", "iif", "oif", "fwmark", "tos", "ipproto", "sport", "dport", "uidrange")


def _entries(call: Call, name: str) -> list[list[str]]:
    return [entry.split() for entry in call.text(name).split(";") if entry.strip()]


def _family(words: list[str]) -> tuple[str, list[str]]:
    if words[0] == "inet6":
        return "-6", words[1:]
    return "-6" if any(map(_IPV6.fullmatch, words)) else "-4", words


def _mark(words: list[str]) -> list[str]:
    return [] if {"proto", "protocol"} & set(words) else ["protocol", _PROTOCOL]


def _route(entry: list[str]) -> list[str]:
    verb, entry = (entry[0], entry[1:]) if entry[0] in _VERBS and entry[1:] else ("prepend", entry)
    family, words = _family(entry)
    hops = words.index("nexthop") if "nexthop" in words else len(words)
    return [family, "route", verb, *words[:hops], *_mark(words), *words[hops:]]


def _commands(call: Call) -> list[list[str]]:
    rules = [[family, "rule", "add", *words, *_mark(words)] for family, words in map(_family, _entries(call, "rules"))]
    return [*map(_route, _entries(call, "routes")), *rules]


def _state(call: Call) -> Path:
    return call.state_directory / f"routing-{call.instance}.state"


def _validate(call: Call) -> None:
    for words in _entries(call, "rules"):
        if not set(words) & set(_PREFERENCE):  # without a preference, the kernel accepts duplicate rules
            fail(
                Exit.NOT_CONFIGURED,
                f"parameter rules: {' '.join(words)!r} needs a preference, such as 'preference 100'",
            )


def _recorded(call: Call) -> list[list[str]]:
    return [line.split() for line in (read_state(_state(call)) or "").splitlines()]


def _record(call: Call, commands: list[list[str]]) -> None:
    write_state(_state(call), "".join(f"{' '.join(command)}\n" for command in commands))


def _is_marked(command: list[str]) -> bool:
    return ("protocol", _PROTOCOL) in pairwise(command)


def _unrecorded(call: Call) -> list[list[str]]:
    """Return the configured entries that have the agent's protocol, but are in no resource's state file."""
    files = call.state_directory.glob("routing-*.state")
    recorded = [line.split() for file in files for line in (read_state(file) or "").splitlines()]
    return [command for command in _commands(call) if _is_marked(command) and command not in recorded]


def _exists(command: list[str]) -> bool:
    """Return whether the kernel has a route or rule, with the agent's protocol."""
    family, kind, _, *words = command
    try:
        return _route_exists(family, words) if kind == "route" else _rule_exists(family, words)
    except agent.AgentError:
        return False  # without ip(8), the resource cannot have started


def _rule_exists(family: str, words: list[str]) -> bool:
    words = [{"dev": "iif", "dsfield": "tos"}.get(word, word) for word in words]
    selectors = _selectors(words, (*_PREFERENCE, *_RULE_MATCHES, "table", "lookup"))
    unused = {*_RULE_MATCHES, "not"} - set(words)
    return any(
        re.search(rf" proto ({_PROTOCOL}|keepalived)\b", line)
        and unused.isdisjoint(line.replace("from all", "").split())
        for line in iproute.ip(family, "-details", "rule", "show", *selectors).output.splitlines()
    )


def _selectors(words: list[str], names: tuple[str, ...]) -> list[str]:
    """Return the named options with their values. `ip ... show` accepts only some options of `ip ... add`."""
    found = []
    for index, (name, value) in enumerate(pairwise(words)):
        if name in names:
            found += words[index : index + (3 if value in ("inet", "inet6") else 2)]
    return found


def _route_exists(family: str, words: list[str]) -> bool:
    own = words[: words.index("nexthop")] if "nexthop" in words else words
    selectors = _selectors(own, _ROUTE_SELECTORS)
    bare = [word for before, word in pairwise(["", *own]) if before not in (*_ROUTE_SELECTORS, "inet", "inet6")]
    destination = next((word for word in bare if word in ("default", "all", "any") or re.search("[.:/]", word)), None)
    if destination is None:
        return False
    kind = next((word for word in bare if word in _ROUTE_TYPES), "unicast")
    if kind in ("local", "broadcast", "anycast") and not {"table", "vrf"} & set(selectors):
        selectors += ["table", "local"]
    query = ["protocol", _PROTOCOL, "type", kind, *selectors, "exact", destination]
    # An omitted selector matches any value, but a route with an additional gateway or metric is a different route.
    for line in iproute.ip(family, "-oneline", "route", "show", *query).output.splitlines():
        rest = line.replace(" metric 1024 ", " ") if family == "-6" else line
        has_other_metric = " metric " in rest and not {"metric", "priority", "preference"} & set(own)
        if not has_other_metric and (" via " not in rest or {"via", "nhid"} & set(words)):
            return True
    return False


def _add(call: Call) -> Exit:
    """Add the configured routes and routing rules that are missing.

    Record in the state file which of them a stop must remove.
    """
    for command in _commands(call):
        try:
            _add_entry(call, command)
        except agent.AgentError as error:
            if not (call.flag("retry_unreachable") and _UNREACHABLE.search(error.reason)):
                raise
            sys.stderr.write(f"{error.reason} (the next monitor will retry)\n")
    return Exit.OK


def _add_entry(call: Call, command: list[str]) -> None:
    recorded = _recorded(call)
    if command in recorded:
        iproute.change(*command, harmless=_ALREADY_EXISTS)
        return
    _record(call, [*recorded, command])  # first, in case the agent is killed
    is_ours = False
    try:
        is_ours = iproute.change(*command, harmless=_ALREADY_EXISTS) or _is_marked(command)
    finally:
        if not is_ours:
            _record(call, recorded)


def _start(call: Call) -> Exit:
    _record(call, _recorded(call))
    return _add(call)


def _stop(call: Call) -> Exit:
    for family, kind, _, *words in reversed([*_recorded(call), *filter(_exists, _unrecorded(call))]):
        said = iproute.ip(family, kind, "delete", *words).errors
        if any(text in said for text in _REFUSED):
            fail(Exit.PERMISSION, f"cannot remove the {kind} {' '.join(words)}: {said.strip()}")
    _state(call).unlink(missing_ok=True)
    return Exit.OK


def _monitor(call: Call) -> Exit:
    if read_state(_state(call)) is None:
        present = [_exists(command) for command in _unrecorded(call)]
        if not any(present):
            return Exit.NOT_RUNNING
        if not all(present) and not call.flag("retry_unreachable"):
            fail(Exit.GENERIC, "only some of the configured routes and rules exist")
    return Exit.OK if call.is_probe else _add(call)


AGENT = Agent(
    name="routing",
    version="1.0",
    short="Routes and policy routing rules",
    long="Adds and removes routes and policy routing rules. The monitor restores missing entries, and fails if it\n"
    "cannot. In a group, list this resource after the virtual IP addresses. It requires the ip command.",
    parameters=(
        Parameter(
            "routes",
            "Routes",
            "Semicolon-separated arguments for 'ip route add', such as:\n10.1.0.0/16 via 192.0.2.1; "
            "blackhole 10.2.0.0/16\nBy default, a route takes precedence over existing equivalent "
            "routes. To use 'ip route add' or\n'ip route append' behaviour instead, begin the entry "
            "with 'add' or 'append'. For an IPv6 route\nthat contains no IPv6 address, write 'inet6' "
            "before the destination.",
        ),
        Parameter(
            "rules",
            "Rules",
            "Semicolon-separated arguments for 'ip rule add'. Each rule needs a preference, such as:\n"
            "from 192.0.2.10 table 7 preference 100",
        ),
        Parameter(
            "retry_unreachable",
            "Retry unreachable routes",
            "Do not fail if the interface, gateway or source address of a route is unavailable. Log the error\n"
            "instead, and retry at each monitor.",
            "boolean",
            "false",
        ),
    ),
    actions=(
        Action("start", 20),
        Action("stop", 20),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("meta-data", 5),
        Action("validate-all", 5),
    ),
    handlers={"start": _start, "stop": _stop, "monitor": _monitor},
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
