"""The documentation of every ha.cf directive, from which `crm help`, ha.cf(5) and the manual are generated."""

from dataclasses import dataclass

from heartbeat.config import ha_cf_directives as parser


@dataclass(frozen=True, slots=True)
class DirectiveHelp:
    """The reference entry of one directive. Each field is one paragraph of plain text."""

    name: str
    syntax: str
    default: str
    """The value without the directive, followed in parentheses by any other value that `crm cluster init` writes."""
    description: str
    section: str


FILE_FORMAT = (
    "Each line of /etc/ha.d/ha.cf contains a directive followed by its values. '#' begins a comment. Directive names "
    "are case-insensitive, and '-' and '_' in them are equivalent. A DURATION is a number of seconds, such as 2 or "
    "0.5, or a number with a unit, such as 200ms, 2s or 1m. Run 'heartbeat check' to validate the file. "
    "'heartbeat reload' applies changes to nodes, links, ping addresses and remote-commands, and "
    "'crm cluster timing set' changes the heartbeat timeouts of a running cluster. Other changes require a restart."
)

_NODES = "Nodes and cluster stack"
_NETWORK = "Network"
_TIMEOUTS = "Timeouts"
_QUORUM = "Quorum"
_FENCING = "Fencing"
_LOGGING = "Logging"
_OTHER = "Other settings"
IGNORED_SECTION = "Ignored directives of classic Heartbeat"

_SAME = "Use the same value on all nodes."


def _entry(section: str, key: str, default: str, description: str, *, init: str = "") -> DirectiveHelp:
    syntax = parser.DIRECTIVES[key].form
    if init:
        default += f" ('crm cluster init' writes {init})"
    if key in parser.IGNORED_WITH_COROSYNC:
        description += (
            f" With 'engine corosync', this directive is ignored because {parser.IGNORED_WITH_COROSYNC[key]}."
        )
    elif key in parser.REJECTED_WITH_COROSYNC:
        description += f" With 'engine corosync', this directive is rejected; use {parser.REJECTED_WITH_COROSYNC[key]}."
    return DirectiveHelp(syntax.split()[0], syntax, default, description, section)


def _ignored(reasons: dict[str, str], treatment: str) -> list[DirectiveHelp]:
    return [
        DirectiveHelp(name, f"{name} VALUE...", "none", f"{treatment}: {reason}.", IGNORED_SECTION)
        for name, reason in sorted(reasons.items())
    ]


DIRECTIVES: tuple[DirectiveHelp, ...] = (
    _entry(
        _NODES,
        "engine",
        "heartbeat",
        "Selects the cluster stack, which provides membership, quorum and messaging. 'heartbeat' is the native "
        "stack. 'corosync' uses Corosync, configured in corosync.conf. A node refuses to start if this value "
        "differs from the stack that it last used. Run 'crm cluster engine' to switch all nodes together.",
    ),
    _entry(
        _NODES,
        "node",
        "none",
        "Lists the cluster nodes by name, normally their host names. The directive is required and can be repeated. "
        "List every node, including the local one. Once the cluster has formed, quorum uses the cluster's stored "
        "node list, so editing this line does not change the number of votes.",
        init="the local node's name",
    ),
    _entry(
        _NETWORK,
        "ucast",
        "none",
        "Sends heartbeats by unicast from the network interface DEVICE to a peer. ADDRESS is an IPv4 address, an "
        "IPv6 address or a host name. Write one line for each node on each network. A node does not send to its own "
        "address, so all nodes can use the same file. At least one ucast, mcast or bcast link is required, and two "
        "independent networks are recommended.",
        init="one line for each link",
    ),
    _entry(
        _NETWORK,
        "mcast",
        "none",
        "Sends heartbeats from the network interface DEVICE to the IPv4 or IPv6 multicast address GROUP on UDP port "
        "PORT. TTL is the time to live, from 1 to 255; 1 keeps the packets on the local network. LOOP is 1 if the "
        "sending machine should receive its own packets, otherwise 0. Example: 'mcast eth0 239.0.0.1 694 1 0'.",
    ),
    _entry(_NETWORK, "bcast", "none", "Sends heartbeats by IPv4 broadcast on each of the listed network interfaces."),
    _entry(
        _NETWORK,
        "ucast6",
        "none",
        "Defines a unicast link like ucast, but for IPv6 only. A host name is resolved to its IPv6 address. An "
        "invalid line is ignored with a warning.",
    ),
    _entry(
        _NETWORK,
        "mcast6",
        "none",
        "Defines a multicast link like mcast, but for IPv6 only. GROUP is an address such as ff12::694, and HOPS is "
        "the hop limit. An invalid line is ignored with a warning.",
    ),
    _entry(_NETWORK, "udp", "none", "An obsolete name for bcast. It is accepted with a warning."),
    _entry(
        _NETWORK,
        "udpport",
        "694",
        "Sets the UDP port for the bcast, ucast and arbiter lines that follow it. Earlier lines are not affected. "
        f"Open the port in the firewall for both UDP and TCP, unless streamport selects another TCP port. {_SAME}",
    ),
    _entry(
        _NETWORK,
        "streamport",
        "the link's UDP port number",
        "Sets the TCP port on which the nodes exchange cluster messages. With 'engine corosync', only large messages "
        f"use this port, and it defaults to udpport. {_SAME}",
    ),
    _entry(
        _TIMEOUTS,
        "keepalive",
        "1s",
        "Sets the interval between heartbeats. It must be at least 10ms and shorter than deadtime. One sixth of "
        f"deadtime or less is suitable. {_SAME}",
        init="500ms",
    ),
    _entry(
        _TIMEOUTS,
        "warntime",
        "half of deadtime",
        "Sets how long a node or link can be silent before late heartbeats are logged. Cluster messages then move "
        "from a silent link to another link. A value that is not between keepalive and deadtime is replaced by the "
        "default. If half of deadtime does not exceed keepalive, the default is midway between keepalive and "
        "deadtime.",
        init="6s",
    ),
    _entry(
        _TIMEOUTS,
        "deadtime",
        "30s",
        "Sets how long a node can be silent on all links before it is declared lost and failover begins. A shorter "
        "value makes failover faster, but a brief network outage or overload can then cause a healthy node to be "
        "fenced. Use at least three times keepalive. 'crm cluster timing' measures the delays in your cluster and "
        f"recommends a value. {_SAME} A node that starts with a different value is not admitted.",
        init="12s",
    ),
    _entry(
        _TIMEOUTS,
        "initdead",
        "twice deadtime",
        "Sets how long a starting node waits for the other nodes before it continues without them. A partition "
        "with quorum then fences the missing nodes. Allow for the differences in boot time, and for the "
        "time that the network needs to come up after a boot. The value must be at least deadtime. With 'engine "
        f"corosync', the default is 60s. {_SAME}",
        init="150s",
    ),
    _entry(
        _TIMEOUTS,
        "stop_grace",
        "the stop timeouts of each resource",
        "Applies when fencing is disabled. Sets how long the cluster waits after losing a node before it starts that "
        "node's resources elsewhere. The delay gives an isolated node time to stop its resources. A configured value "
        "replaces the stop timeouts for all resources, so it must be longer than they take to stop. It does not "
        "protect against a node that hangs. All recovery waits for 5s by default with an arbiter, and at least for "
        f"sync_timeout plus 5s with a Corosync quorum device. {_SAME}",
    ),
    _entry(
        _TIMEOUTS,
        "crmd_restart_bound",
        "5s",
        "Sets how long a crashed controller (crmd) can take to restart before its node is treated as lost. Time that "
        f"the controller spends waiting for a CPU is not counted. The minimum is 100ms. {_SAME}",
    ),
    _entry(
        _QUORUM,
        "wait_for_all",
        "off",
        "With 'on', a starting node has no quorum until it has formed a membership with all nodes, or has joined a "
        "partition that has quorum. This prevents split brain when the nodes of a two-node cluster start while they "
        f"cannot reach each other. 'two' means 'on' if at most two nodes are listed, and 'off' otherwise. {_SAME}",
        init="two",
    ),
    _entry(
        _QUORUM,
        "arbiter",
        "none",
        "Names a third machine that acts as a tiebreaker for a two-node cluster. When the nodes lose contact, only "
        "the node that gets the arbiter's vote keeps quorum. NAME is the output of 'uname -n' on the arbiter, and "
        "ADDRESS defaults to NAME. The arbiter must not be a cluster node. Copy authkeys to it and run 'heartbeat "
        f"arbiter --enable' there. {_SAME}",
    ),
    _entry(
        _QUORUM,
        "ping",
        "none",
        "Lists addresses, such as a router, that the nodes ping to detect their own isolation. When the nodes of a "
        "two-node cluster lose contact, a node that can no longer reach any of the addresses loses quorum. If both "
        "nodes still reach an address, this does not prevent split brain. 'heartbeat status' shows which addresses "
        f"respond. {_SAME}",
    ),
    _entry(
        _QUORUM,
        "ping_group",
        "none",
        "Adds the addresses to the ping list. NAME is accepted for compatibility with classic Heartbeat and is not "
        "used.",
    ),
    _entry(
        _FENCING,
        "watchdog",
        "none",
        "Enables a watchdog device, such as /dev/watchdog. The watchdog reboots the machine if the heartbeat daemon "
        "hangs, crashes, or has to exit while managed resources are still running. Its timeout is deadtime, plus "
        "sync_timeout with a Corosync quorum device. If the device cannot be opened or does not support that "
        "timeout, the node logs an error and continues. To use the watchdog for fencing, also set the cluster "
        "property fencing-watchdog-timeout.",
    ),
    _entry(
        _FENCING,
        "stonith",
        "none",
        "Defines a fence device whose parameters are in CONFIGFILE, an absolute path. TYPE is a fence agent or a "
        "classic STONITH plugin. The device is imported into the CIB when the cluster first starts. After that, use "
        "'crm configure' to change it.",
    ),
    _entry(
        _FENCING,
        "stonith_host",
        "none",
        "Defines a fence device that the node HOST monitors; '*' means any node. HOST does not restrict fencing: "
        "the other nodes can also try to use the device. TYPE is a classic STONITH "
        "plugin, or a fence agent with parameters of the form NAME=VALUE. The device is imported into the CIB when "
        "the cluster first starts. If the parameters include a password, run 'chmod 600 /etc/ha.d/ha.cf'.",
    ),
    _entry(
        _LOGGING,
        "logfile",
        "/var/log/pacekeeper/ha-log",
        "Sets the log file of the daemons and resource agents. PATH must be absolute. If the file is not writable, "
        "the default file is used. If you set debugfile or logfacility but not logfile, the heartbeat daemon and the "
        "agents log only to those destinations.",
    ),
    _entry(
        _LOGGING,
        "debugfile",
        "none",
        "Sets an additional log file that receives all messages of the heartbeat daemon, regardless of the debug "
        "level. Resource agents also write their debug output there. PATH must be absolute.",
    ),
    _entry(
        _LOGGING,
        "logfacility",
        "daemon under systemd, otherwise none",
        "Sends log messages to the system log with this syslog facility, such as daemon or local0. 'none' disables "
        "logging to the system log.",
    ),
    _entry(
        _LOGGING,
        "debug",
        "0",
        "Sets the log verbosity, from 0 to 255. Level 0 logs notices, warnings and errors. Level 1 adds "
        "informational messages. Level 2 and above add debug messages.",
    ),
    _entry(
        _OTHER,
        "auto_failback",
        "legacy",
        "Selects whether resources move back to their preferred node when it rejoins the cluster. 'on' and 'legacy' "
        "set the default resource-stickiness to 0, so resources move back. 'off' sets it to INFINITY, so they stay "
        "where they are. The directive is used only when the initial configuration is imported. After that, change "
        "resource-stickiness with 'crm configure rsc_defaults'.",
        init="on",
    ),
    _entry(
        _OTHER,
        "remote_commands",
        "on",
        "Allows root on any cluster node to run commands on this node over the cluster's own connections, for "
        "example with 'crm cluster run'. This requires an aes256-gcm key in authkeys. With 'off', the node neither "
        "runs nor sends such commands.",
    ),
    _entry(
        _OTHER,
        "realtime",
        "on",
        "Locks the heartbeat daemon's memory and enables real-time scheduling, so that swapping and CPU load do not "
        "delay heartbeats. If the system does not permit this, the daemon logs a warning and continues.",
    ),
    _entry(
        _OTHER,
        "rtprio",
        "10",
        "Sets the real-time (SCHED_RR) priority of the heartbeat daemon, from 1 to 99. It has no effect with "
        "'realtime off'.",
    ),
    *_ignored(parser.ACCEPTED, "Accepted, but has no effect"),
    *_ignored(parser.UNSUPPORTED, "Not supported, and ignored with a warning"),
)
