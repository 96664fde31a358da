"""The tables of supported and ignored ha.cf directives, and the functions that parse their values."""

from collections.abc import Callable
from typing import Literal

import msgspec

from heartbeat.config import ha_cf_values as values
from heartbeat.config.cib_import_settings import StonithLine
from heartbeat.config.cluster_stack import ENGINES
from heartbeat.config.ha_cf_values import BadValue
from heartbeat.config.links import UDP_PORT_DEFAULT, ArbiterAddress, Bcast, Link, Mcast, Ucast
from heartbeat.ip_addresses import is_ipv6, parsed
from heartbeat.messages import Engine
from ipc.time_units import Milliseconds


class HaCfDraft(msgspec.Struct):
    """The values collected while parsing ha.cf."""

    seen: dict[str, int] = msgspec.field(default_factory=dict)
    """The number of the last line on which each directive appeared."""
    failed: set[str] = msgspec.field(default_factory=set)
    """Directives with an invalid value. Later checks skip them."""
    durations: dict[str, Milliseconds] = msgspec.field(default_factory=dict)
    numbers: dict[str, int] = msgspec.field(default_factory=dict)
    words: dict[str, str | None] = msgspec.field(default_factory=dict)
    nodes: list[tuple[str, int]] = msgspec.field(default_factory=list)
    links: list[tuple[Link, int]] = msgspec.field(default_factory=list)
    dispensable: set[Link] = msgspec.field(default_factory=set)
    """The links from `ucast6`, `mcast6` and `udp` lines. A stored ha.cf may have unusable ones."""
    ping: list[str] = msgspec.field(default_factory=list)
    stonith: list[StonithLine] = msgspec.field(default_factory=list)
    auto_failback: Literal["on", "off", "legacy"] = "legacy"
    realtime: bool = True
    remote_commands: bool = True
    arbiter: ArbiterAddress | None = None
    wait_for_all: bool = False
    waits_as_two: bool = False
    """Whether `wait_for_all` applies only to clusters of at most two nodes."""
    engine: Engine = "heartbeat"


DirectiveParser = Callable[[HaCfDraft, int, list[str]], list[str]]
"""A function that stores the values of one line in the draft and returns warnings. It may raise BadValue."""


class Directive(msgspec.Struct, frozen=True):
    """The syntax of an ha.cf directive and the function that parses it."""

    form: str
    """The syntax as shown in help and error messages."""
    take: DirectiveParser
    words_min: int = 1
    words_max: int = 1
    once: bool = True
    """Whether repeating the directive causes a warning. The last value is then used."""
    has_commas: bool = False
    """Whether commas may separate the values, as in classic Heartbeat."""


def _duration(at_least: int) -> DirectiveParser:
    def parse_line(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
        name = words[0].lower().replace("-", "_")
        draft.durations[name] = values.duration(words[1], at_least)
        return []

    return parse_line


def _number(low: int, high: int) -> DirectiveParser:
    def parse_line(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
        draft.numbers[words[0].lower()] = values.whole_number(words[1], low, high)
        return []

    return parse_line


def _path(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    draft.words[words[0].lower()] = values.absolute_path(words[1])
    return []


def _facility(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    draft.words["logfacility"] = values.facility(words[1])
    return []


def _node(draft: HaCfDraft, line: int, words: list[str]) -> list[str]:
    draft.nodes += [(values.node_name(word), line) for word in words[1:]]
    return []


def _port(draft: HaCfDraft) -> int:
    return draft.numbers.get("udpport", UDP_PORT_DEFAULT)


def _bcast(draft: HaCfDraft, line: int, words: list[str]) -> list[str]:
    draft.links += [(Bcast(values.device(word), _port(draft)), line) for word in words[1:]]
    return []


def _udp(draft: HaCfDraft, line: int, words: list[str]) -> list[str]:
    """Parse a `udp` line. Invalid values cause only a warning, because a stored ha.cf may contain them."""
    try:
        links = [Bcast(values.device(word), _port(draft)) for word in words[1:]]
    except BadValue as error:
        return [f"udp: the line is ignored because of the invalid value '{error.value}'; expected {error.expected}"]
    draft.links += [(link, line) for link in links]
    draft.dispensable.update(links)
    return ["udp is an obsolete name and is treated as bcast"]


def _mcast_of(words: list[str]) -> Mcast:
    _, device, group, port, ttl, loop = words
    if loop not in ("0", "1"):
        raise BadValue(loop, "0 or 1 (whether this machine receives its own packets)")
    return Mcast(
        values.device(device),
        values.multicast_group(group),
        values.whole_number(port, 1, 65535),
        values.whole_number(ttl, 1, 255),
        loop == "1",
    )


def _mcast(draft: HaCfDraft, line: int, words: list[str]) -> list[str]:
    draft.links.append((_mcast_of(words), line))
    return []


def _ucast_of(draft: HaCfDraft, words: list[str]) -> Ucast:
    device = values.device(words[1])
    return Ucast(device, values.host_on(words[2], device), _port(draft))


def _ucast(draft: HaCfDraft, line: int, words: list[str]) -> list[str]:
    draft.links.append((_ucast_of(draft, words), line))
    return []


def _ipv6_link(draft: HaCfDraft, line: int, words: list[str]) -> list[str]:
    """Parse a `ucast6` or `mcast6` line. Invalid values cause only a warning, because a stored ha.cf may have them."""
    name = words[0].lower()
    try:
        link = _ucast6_of(draft, words) if name == "ucast6" else _mcast6_of(words)
    except BadValue as error:
        return [f"{name}: the line is ignored because of the invalid value '{error.value}'; expected {error.expected}"]
    draft.links.append((link, line))
    draft.dispensable.add(link)
    return []


def _ucast6_of(draft: HaCfDraft, words: list[str]) -> Ucast:
    if len(words) != 3:
        raise BadValue(" ".join(words[1:]), DIRECTIVES["ucast6"].form)
    link = _ucast_of(draft, words)
    if parsed(link.address) is None:
        return msgspec.structs.replace(link, only_ipv6=True)
    if not is_ipv6(link.address):
        raise BadValue(link.address, "an IPv6 address such as fd00::2, or a host name")
    return link


def _mcast6_of(words: list[str]) -> Mcast:
    if len(words) != 6:
        raise BadValue(" ".join(words[1:]), DIRECTIVES["mcast6"].form)
    link = _mcast_of(words)
    if not is_ipv6(link.group):
        raise BadValue(link.group, "an IPv6 multicast address such as ff12::694")
    return link


def _auto_failback(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    if words[1].lower() == "legacy":
        draft.auto_failback = "legacy"
        return ["'auto_failback legacy' is treated as 'auto_failback on'"]
    try:
        draft.auto_failback = "on" if values.boolean(words[1]) else "off"
    except BadValue as error:
        raise BadValue(error.value, "on, off or legacy") from None
    return []


def _ping(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    draft.ping += [values.host_anywhere(word) for word in words[1:]]
    return []


def _ping_group(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    """Parse a `ping_group` line. Invalid values cause only a warning, because a stored ha.cf may contain them."""
    warnings: list[str] = []
    for word in words[2:]:
        try:
            draft.ping.append(values.host_anywhere(word))
        except BadValue as error:
            warnings.append(f"ping_group: ignoring {error.value}; expected {error.expected}")
    return warnings or ([] if words[2:] else ["ping_group: no address given; expected ping_group NAME ADDRESS..."])


def _arbiter(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    name = values.node_name(words[1])
    draft.arbiter = ArbiterAddress(name, values.host_anywhere(words[-1]), _port(draft))
    return []


def _wait_for_all(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    draft.waits_as_two = words[1].lower() == "two"
    try:
        draft.wait_for_all = draft.waits_as_two or values.boolean(words[1])
    except BadValue as error:
        raise BadValue(
            error.value, "'on', 'off' or 'two' ('two' means 'on' if the cluster has at most two nodes)"
        ) from None
    return []


def _stonith(draft: HaCfDraft, line: int, words: list[str]) -> list[str]:
    values.absolute_path(words[2])
    draft.stonith.append(StonithLine(line, ("stonith", *words[1:])))
    return []


def _stonith_host(draft: HaCfDraft, line: int, words: list[str]) -> list[str]:
    if words[1] != "*":
        try:
            values.node_name(words[1])
        except BadValue as error:
            raise BadValue(
                error.value, "the name of the node that can access the fence device, or * for all nodes"
            ) from None
    draft.stonith.append(StonithLine(line, ("stonith_host", *words[1:])))
    return []


def _realtime(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    draft.realtime = values.boolean(words[1])
    return []


def _remote_commands(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    draft.remote_commands = values.boolean(words[1])
    return []


def _engine(draft: HaCfDraft, _line: int, words: list[str]) -> list[str]:
    for engine in ENGINES:
        if words[1].lower() == engine:
            draft.engine = engine
            return []
    raise BadValue(words[1], " or ".join(ENGINES))


MANY = 64

DIRECTIVES: dict[str, Directive] = {
    "logfile": Directive("logfile PATH", _path),
    "debugfile": Directive("debugfile PATH", _path),
    "logfacility": Directive("logfacility FACILITY", _facility),
    "debug": Directive("debug LEVEL", _number(0, 255)),
    "keepalive": Directive("keepalive DURATION", _duration(10)),
    "deadtime": Directive("deadtime DURATION", _duration(20)),
    "warntime": Directive("warntime DURATION", _duration(10)),
    "initdead": Directive("initdead DURATION", _duration(20)),
    "udpport": Directive("udpport PORT", _number(1, 65535)),
    "udp": Directive("udp DEVICE...", _udp, words_min=0, words_max=MANY, once=False, has_commas=True),
    "bcast": Directive("bcast DEVICE...", _bcast, words_max=MANY, once=False, has_commas=True),
    "mcast": Directive("mcast DEVICE GROUP PORT TTL LOOP", _mcast, 5, 5, once=False),
    "ucast": Directive("ucast DEVICE ADDRESS", _ucast, 2, 2, once=False),
    "mcast6": Directive("mcast6 DEVICE GROUP PORT HOPS LOOP", _ipv6_link, 0, 1000, once=False),
    "ucast6": Directive("ucast6 DEVICE ADDRESS", _ipv6_link, 0, 1000, once=False),
    "auto_failback": Directive("auto_failback on|off|legacy", _auto_failback),
    "node": Directive("node NAME...", _node, words_max=MANY, once=False, has_commas=True),
    "ping": Directive("ping ADDRESS...", _ping, words_max=MANY, once=False, has_commas=True),
    "ping_group": Directive("ping_group NAME ADDRESS...", _ping_group, 0, 1000, once=False),
    "arbiter": Directive("arbiter NAME [ADDRESS]", _arbiter, 1, 2),
    "wait_for_all": Directive("wait_for_all on|off|two", _wait_for_all),
    "stonith": Directive("stonith TYPE CONFIGFILE", _stonith, 2, 2),
    "stonith_host": Directive("stonith_host HOST|* TYPE PARAMETER...", _stonith_host, 2, MANY, once=False),
    "watchdog": Directive("watchdog DEVICE", _path),
    "realtime": Directive("realtime on|off", _realtime),
    "rtprio": Directive("rtprio PRIORITY", _number(1, 99)),
    "streamport": Directive("streamport PORT", _number(1, 65535)),
    "crmd_restart_bound": Directive("crmd-restart-bound DURATION", _duration(100)),
    "stop_grace": Directive("stop-grace DURATION", _duration(0)),
    "remote_commands": Directive("remote-commands on|off", _remote_commands),
    "engine": Directive("engine heartbeat|corosync", _engine),
}
"""The supported directives. `arbiter`, `wait_for_all` and the last five do not exist in classic Heartbeat."""

IGNORED_WITH_COROSYNC: dict[str, str] = {
    "node": "the nodelist section of corosync.conf defines the nodes",
    **dict.fromkeys(
        ("bcast", "udp", "mcast", "ucast", "mcast6", "ucast6"),
        "the ringX_addr entries in corosync.conf define the links",
    ),
    **dict.fromkeys(
        ("keepalive", "warntime", "deadtime"),
        "the timeouts are set by totem.token and totem.consensus in corosync.conf",
    ),
}
"""Directives that are ignored with `engine corosync`, with the reason. They may remain, to allow switching back."""

REJECTED_WITH_COROSYNC: dict[str, str] = {
    "arbiter": "a quorum device in corosync.conf (corosync-qdevice(8))",
    "ping": "a quorum device with heuristics in corosync.conf (corosync-qdevice(8))",
    "ping_group": "a quorum device with heuristics in corosync.conf (corosync-qdevice(8))",
    "wait_for_all": "wait_for_all in the quorum section of corosync.conf (votequorum(5))",
}
"""Directives that are rejected with `engine corosync`, with their replacements.

Ignoring them would suggest a protection that does not exist.
"""

ACCEPTED: dict[str, str] = {
    "crm": "the controller is always started",
    "pacemaker": "the controller is always started",
    "crm_daemon_dir": "Pacekeeper always uses its own daemons",
    "crmd_spawns_pengine": "the controller always starts the scheduler",
}
"""Classic directives that request behaviour which is always enabled."""

_OTHER_WIRE = "Pacekeeper does not use classic Heartbeat's wire protocol"
_OTHER_LOG = "configure logging with logfile, debugfile and logfacility"
_NO_CLIENTS = "the classic client API is not available; access is controlled by user and by the haclient group"

UNSUPPORTED: dict[str, str] = {
    "serial": "serial links are not available; use bcast, mcast or ucast",
    "baud": "serial links are not available",
    "hopfudge": "packets are not forwarded from node to node",
    "compression": "messages are not compressed",
    "compression_threshold": "messages are not compressed",
    "traditional_compression": "messages are not compressed",
    "msgfmt": _OTHER_WIRE,
    "max_rexmit_delay": _OTHER_WIRE,
    "uuidfrom": "nodes are identified by name",
    "autojoin": "list every node in a node directive",
    "cluster": "clusters are distinguished by authkeys, multicast group and port",
    "respawn": "configure the process as a cluster resource, and replace ipfail with a ping resource",
    "hbaping": "fibre channel reachability is not measured",
    "deadping": "a ping address is considered unreachable after deadtime",
    "quorum_server": "use the arbiter directive to add a tiebreaker to a two-node cluster",
    "apiauth": _NO_CLIENTS,
    "use_apphbd": _NO_CLIENTS,
    "hbgenmethod": "a node's generation number (restart counter) uses both the disk and the clock",
    "use_logd": _OTHER_LOG,
    "conn_logd_time": _OTHER_LOG,
    "syslogmsgfmt": _OTHER_LOG,
    "log_badpack": "bad packets are always counted and logged, with a rate limit",
    "coredumps": "the system's core dump settings apply",
    "coreroot": "the system's core dump settings apply",
    "nice_failback": "it was replaced by auto_failback",
    "env": "child processes get a fixed environment",
    "memreserve": "memory is locked where the system allows it",
    "record_config_changes": "configuration changes are always logged",
    "record_pengine_inputs": "scheduler inputs are always saved",
    "enable_config_writes": "quorum determines whether the configuration can be changed",
    "release2": "it is an obsolete directive of Heartbeat 2",
}
"""Classic Heartbeat directives that are ignored with a warning, with the reason."""
