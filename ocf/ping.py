"""Resource agent that pings a list of hosts and stores the number of reachable ones in a node attribute.

It accepts the parameters of Pacemaker's ping agent, so existing configurations work unchanged.
"""

import contextlib
import errno
import re
import socket
import sys
import threading
import time
from collections.abc import Sequence

from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import icmp, node_attributes
from ocf.lib.durations import seconds
from ocf.lib.icmp import Target

_SOURCE_OPTION = re.compile(r"(?:^|\s)-[IS]\s*(\S+)")
_ATTEMPTS_MAX = 100
_TIMEOUT_S = 2.0
"""The reply timeout that replaces a configured timeout of 0, within which no reply could arrive."""


# Host names are resolved in parallel, so that an unresponsive name server delays only the names that need it.


def look_up(hosts: Sequence[str], limit_s: float) -> dict[str, list[Target]]:
    """Resolve each host to its IPv4 and IPv6 addresses. A host that is not resolved in time gets an empty list."""
    found: dict[str, list[Target]] = {}
    names = []
    for host in dict.fromkeys(hosts):
        try:
            found[host] = _addresses(host, socket.AI_NUMERICHOST)
        except OSError, UnicodeError:
            names.append(host)
    threads = [threading.Thread(target=_look_up_one, args=(name, found), daemon=True) for name in names]
    for thread in threads:
        thread.start()
    deadline = time.monotonic() + limit_s
    for thread in threads:
        thread.join(max(0.0, deadline - time.monotonic()))
    return {host: found.get(host, []) for host in hosts}


def _look_up_one(name: str, found: dict[str, list[Target]]) -> None:
    with contextlib.suppress(OSError, UnicodeError):
        found[name] = _addresses(name, 0)


def _addresses(host: str, flags: int) -> list[Target]:
    answers = socket.getaddrinfo(host, None, type=socket.SOCK_DGRAM, flags=flags)
    return [Target(family, address) for family, _, _, _, address in answers]  # type: ignore[arg-type]


# Agent actions


def _hosts(call: Call) -> list[str]:
    return list(dict.fromkeys(call.text("host_list").split()))


def _source(call: Call) -> str:
    """Return the source address or interface that -I (ping) or -S (fping) specifies in `options`."""
    found = _SOURCE_OPTION.search(call.text("options"))
    return found[1] if found else ""


def _validate(call: Call) -> None:
    if not _hosts(call):
        fail(Exit.NOT_CONFIGURED, "parameter host_list: at least one host is required")
    node_attributes.require_name(call.text("name"))
    for name in ("dampen", "timeout", "interval"):
        seconds(call, name)
    if not 1 <= call.number("attempts") <= _ATTEMPTS_MAX:
        fail(Exit.NOT_CONFIGURED, f"parameter attempts: {call.text('attempts')!r} is not between 1 and {_ATTEMPTS_MAX}")


def _reached(call: Call) -> list[str]:
    """Ping the hosts and return those that reply. Raise AgentError if ICMP cannot be sent."""
    timeout_s = seconds(call, "timeout") or _TIMEOUT_S
    patience = icmp.EchoSchedule(call.number("attempts"), seconds(call, "interval"), timeout_s)
    addresses = look_up(_hosts(call), patience.timeout_s)
    asked = [(host, target) for host, targets in addresses.items() for target in targets][: icmp.TARGETS_MAX]
    try:
        answered = icmp.ping_targets([target for _, target in asked], patience, _source(call))
    except PermissionError:
        fail(Exit.PERMISSION, "cannot send ICMP: the process may open neither ping sockets nor raw sockets")
    except OSError as error:
        reason = f"cannot send ICMP{' from ' + _source(call) if _source(call) else ''}: {error.strerror}"
        if error.errno not in (errno.ENODEV, errno.EADDRNOTAVAIL):
            fail(Exit.GENERIC, reason)
        sys.stderr.write(f"{reason}\n")  # without its source interface or address, the node has lost connectivity
        return []
    reached = {asked[number][0] for number in answered}
    if call.text("debug").lower() not in ("", "false", "0"):
        for host, targets in addresses.items():
            if host not in reached:
                sys.stderr.write(f"{host} {'does not answer' if targets else 'cannot be resolved'}\n")
    return [host for host in addresses if host in reached]


def _update(call: Call) -> Exit:
    """Ping the hosts and update the node attribute."""
    score = len(_reached(call)) * call.number("multiplier")
    node_attributes.publish(call, call.text("name"), str(score), call.text("dampen"))
    if call.text("failure_score") and score < call.number("failure_score"):
        fail(Exit.GENERIC, f"{call.text('name')} is {score}, less than failure_score ({call.text('failure_score')})")
    return Exit.OK


AGENT = Agent(
    name="ping",
    version="1.0",
    short="Connectivity of the node",
    long="Each monitor pings all hosts in parallel and stores the number of reachable hosts, times the multiplier, in\n"
    "a node attribute. Use a location rule to keep resources on nodes that have connectivity:\n"
    "location with-network web rule -inf: not_defined pingd or pingd lte 0\n"
    "Run this resource as a clone, so that every node has the attribute.",
    parameters=(
        Parameter(
            "pidfile",
            "State file",
            "The file that marks the resource as running. The agent has no daemon, so the file holds no pid.",
            unique=True,
        ),
        Parameter(
            "dampen",
            "Dampening interval",
            "How long the cluster waits before it acts on a change of the ping attribute, so that the "
            "other nodes\ncan report their changes too. The value is passed to attrd_updater.",
            default="5s",
            reloadable=True,
        ),
        Parameter("name", "Attribute name", "Name of the node attribute to set.", default="pingd", unique=True),
        Parameter(
            "multiplier",
            "Score per host",
            "The amount that each reachable host adds to the node attribute.",
            kind="integer",
            default="1",
        ),
        Parameter(
            "host_list",
            "Hosts to ping",
            "Space-separated host names and IPv4 or IPv6 addresses. A name is reachable if any of its addresses\n"
            "replies. Choose several hosts on the network that the resources need, such as routers.",
            required=True,
        ),
        Parameter(
            "attempts",
            "Number of requests",
            "Number of unanswered echo requests after which a host is considered unreachable.",
            kind="integer",
            default="3",
            reloadable=True,
        ),
        Parameter(
            "timeout",
            "Reply timeout",
            "How long to wait for a reply to the last request. The default unit is seconds.",
            default="2",
            reloadable=True,
        ),
        Parameter(
            "interval",
            "Time between two requests",
            "How long to wait for a reply before sending the next request. The default unit is seconds.",
            default="1",
            reloadable=True,
        ),
        Parameter(
            "options",
            "Ping options",
            "Use -I ADDRESS or -I INTERFACE (or -S) to select the source of the requests. Other ping(8) and fping(8)\n"
            "options are ignored, because the agent uses neither program.",
            default="",
        ),
        Parameter(
            "failure_score",
            "Minimum score",
            "The resource fails if the node attribute's value (reachable hosts times the multiplier) is "
            "below this number. By default there is no minimum.",
            kind="integer",
        ),
        Parameter(
            "use_fping",
            "Use fping",
            "Accepted for compatibility and ignored. The agent sends ICMP requests itself.",
            kind="boolean",
            default="1",
        ),
        Parameter(
            "debug",
            "Log unreachable hosts",
            "Set to true or verbose to log the hosts that do not reply.",
            default="false",
            reloadable=True,
        ),
    ),
    actions=(
        Action("start", 60),
        Action("stop", 20),
        Action("monitor", 60, interval_s=10, depth=0),
        Action("reload-agent", 60),
        Action("meta-data", 5),
        Action("validate-all", 30),
    ),
    handlers=node_attributes.measuring_handlers("ping", "pidfile", _update, deletes="name"),
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
