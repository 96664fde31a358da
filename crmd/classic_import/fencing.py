"""Converts the `stonith` and `stonith_host` lines of ha.cf into fencing resources.

The device type is a fence agent, such as fence_ipmilan, or a classic STONITH plugin. A plugin is replaced by the
equivalent fence agent if there is one, and otherwise runs through the classic `stonith` command. Parameters have the
form `name=value`, or are positional and take their names from the tables below.

Unknown types are rejected, as in classic Heartbeat, because a cluster with an unusable device could never fail over.
"""

import re
from collections.abc import Mapping

import msgspec

from crmd.classic_import.import_plan import OnlyOn, PlannedOperation, PlannedPrimitive

_CLASSIC: dict[str, tuple[str, tuple[str, ...]]] = {
    "apcmaster": ("fence_apc", ("ip", "username", "password")),
    "apcmastersnmp": ("fence_apc_snmp", ("ip", "udpport", "community")),
    "baytech": ("fence_baytech", ("ip", "username", "password")),
    "drac3": ("fence_drac", ("ip", "username", "password")),
    "ipmilan": ("fence_ipmilan", ("pcmk_host_list", "ip", "ipport", "auth", "privlvl", "username", "password")),
    "wti_nps": ("fence_wti", ("ip", "password")),
}
"""Maps a classic plugin to the fence agent that replaces it and the names of its positional parameters."""
_PLUGINS: dict[str, tuple[str, ...]] = {
    "apcsmart": ("ttydev", "hostlist"),
    "bladehpi": ("entity_root",),
    "cyclades": ("ipaddr", "login", "serialport"),
    "external/drac5": ("hostname", "ipaddr", "userid"),
    "external/dracmc-telnet": ("nodename", "cyclades_ip", "cyclades_port", "servername", "username", "password"),
    "external/hetzner": ("hostname", "remote_ip"),
    "external/hmchttp": ("hostlist", "hmc_ipaddr", "user", "password"),
    "external/ibmrsa": ("hostname", "ipaddr", "userid", "passwd", "type"),
    "external/ibmrsa-telnet": ("nodename", "ip_address", "username", "password"),
    "external/ipmi": ("hostname", "ipaddr", "userid", "passwd", "interface"),
    "external/ippower9258": ("deviceip", "username", "password", "hostlist"),
    "external/kdumpcheck": ("hostlist", "identity_file"),
    "external/libvirt": ("hostlist", "hypervisor_uri", "reboot_method"),
    "external/rackpdu": ("hostlist", "pduip", "community"),
    "external/ssh": ("hostlist",),
    "external/vmware": ("device_host",),
    "external/xen0": ("hostlist", "dom0"),
    "external/xen0-ha": ("hostlist", "dom0_cluster_ip", "timeout"),
    "ibmhmc": ("ipaddr",),
    "meatware": ("hostlist",),
    "nw_rpc100s": ("ttydev", "hostlist"),
    "rcd_serial": ("hostlist", "ttydev", "dtr_rts", "msduration"),
    "rps10": ("serial_to_targets",),
    "ssh": ("hostlist",),
    "wti_mpc": ("ipaddr", "port", "community", "mib-version"),
}
"""The positional parameters of the plugins that no fence agent replaces.

Source: the output of `stonith -t PLUGIN -n`. Other parameters and other plugins require name=value.
"""

_TAKES_THE_REST = ("hostlist", "serial_to_targets")
"""List parameters, which consume all remaining words if they come last."""
_AGENT = re.compile(r"fence_[A-Za-z0-9_.-]{1,64}|external/[A-Za-z0-9_-][A-Za-z0-9_.-]{0,63}")
_PARAMETER = re.compile(r"[A-Za-z_][\w-]*")
_OPERATIONS = (PlannedOperation("start", "60s"), PlannedOperation("monitor", "60s", "60s"))


class FencingProblem(ValueError):
    """An invalid `stonith` or `stonith_host` line. `value` is the offending word, unless that could be a secret."""

    def __init__(self, text: str, value: str, expected: str) -> None:
        super().__init__(text)
        self.value = value
        self.expected = expected


class FoundDevice(msgspec.Struct, frozen=True):
    """A fence device converted from a stonith line in ha.cf, before it is given a resource ID.

    If only one node can operate the device, `only_from` names that node.
    """

    base: str
    primitive: PlannedPrimitive
    only_from: str


def convert_line(words: tuple[str, ...], files: Mapping[str, str]) -> FoundDevice:
    """Convert `stonith TYPE FILE` or `stonith_host HOST TYPE PARAMETER…` into a device, or raise `FencingProblem`.

    `files` holds the contents of the readable parameter files.
    """
    directive, rest = words[0], words[1:]
    if directive == "stonith":
        if len(rest) != 2:
            raise FencingProblem("stonith: wrong number of values", " ".join(rest), "stonith TYPE CONFIGFILE")
        kind, path = rest
        if path not in files:
            raise FencingProblem(
                "stonith: cannot read the parameter file", path, f"a file with the parameters of {kind}"
            )
        return _device(directive, kind, _file_words(files[path]), "")
    if len(rest) < 2:
        raise FencingProblem(
            "stonith_host: wrong number of values", " ".join(rest), "stonith_host HOST|* TYPE PARAMETER..."
        )
    host, kind, parameters = rest[0], rest[1], list(rest[2:])
    return _device(directive, kind, parameters, "" if host == "*" else host)


def _file_words(text: str) -> list[str]:
    lines = (line.strip() for line in text.splitlines())
    return [word for line in lines if line and not line.startswith("#") for word in line.split()]


def _device(directive: str, kind: str, words: list[str], only_from: str) -> FoundDevice:
    agent, names = _CLASSIC.get(kind, (kind, _PLUGINS.get(kind, ())))
    if kind not in _PLUGINS and _AGENT.fullmatch(agent) is None:
        inner = (name for name in (*_CLASSIC, *_PLUGINS) if "/" not in name)
        expected = f"a fence agent (fence_*), external/*, or one of {', '.join(sorted(inner))}"
        raise FencingProblem(f"{directive}: unknown device type", kind, expected)
    named: dict[str, str] = {}
    positional: list[str] = []
    for number, word in enumerate(words, 1):
        name, equals, value = word.partition("=")
        if equals and _PARAMETER.fullmatch(name):
            named[name] = value
        elif names:
            positional.append(word)
        else:
            raise FencingProblem(f"{directive}: parameter {number} of {kind} has no name", "", "name=value pairs")
    if names and names[-1] in _TAKES_THE_REST and len(positional) > len(names):
        positional = [*positional[: len(names) - 1], " ".join(positional[len(names) - 1 :])]
    if positional and len(positional) != len(names):
        text = f"{directive}: wrong number of parameters for {kind} ({len(positional)} given)"
        raise FencingProblem(text, "", f"{len(names)} ({', '.join(names)}), or name=value pairs")
    if names and not words:
        raise FencingProblem(f"{directive}: missing parameters for {kind}", "", f"{len(names)} ({', '.join(names)})")
    parameters = {**dict(zip(names, positional, strict=False)), **named}
    base = "fence_" + re.sub(r"[^A-Za-z0-9]+", "_", agent.removeprefix("fence_")).strip("_")
    primitive = PlannedPrimitive("", "stonith", "", agent, tuple(parameters.items()), _OPERATIONS)
    return FoundDevice(base, primitive, only_from)


def only_on(device: PlannedPrimitive, node: str) -> OnlyOn:
    """Return the constraint that restricts the monitoring of a fence device to one node."""
    return OnlyOn(f"{device.id}_only_from_{re.sub(r'[^A-Za-z0-9]+', '_', node)}", device.id, node)
