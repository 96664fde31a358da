"""Resource agent for a virtual MAC address that fails over with a service, as in VRRP (RFC 5798, 7.3)."""

import contextlib
import hashlib
import ipaddress
import re
import sys
from pathlib import Path

from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import iproute, selinux, watch
from ocf.lib.netlink import Kernel, KernelInterface
from ocf.lib.network_reconfiguration import postpone_until_usable
from ocf.lib.virtual_mac_probe import MacProbeResult, Neighbour, probe_mac
from ocf.state_file import discard_state, read_state, write_state

_MAC = re.compile(r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}", re.IGNORECASE)
_NAME = re.compile(r"[^\s/:]{1,15}")
_NEIGHBOURS_MAX = 16
_PROBE_TIMEOUT_S = 5.0
_MACVLAN_SETTINGS = {"arp_ignore": "1", "accept_local": "1", "rp_filter": "2"}
"""Sysctls for the macvlan interface. Replies use the parent's route, so strict rp_filter would drop requests."""
_VRRP_IPV4, _VRRP_IPV6 = "00:00:5e:00:01:", "00:00:5e:00:02:"
_DROP_INS = Path("/run/sysctl.d")
_PARENT_SETTINGS = {"arp_ignore": "1", "arp_announce": "2"}
"""Sysctls that stop the parent interface from using its own MAC address in ARP packets for the virtual IPs."""


def _mac(call: Call) -> str:
    return call.text("mac").lower()


def _validate(call: Call) -> None:
    if not _MAC.fullmatch(call.text("mac")):
        fail(
            Exit.NOT_CONFIGURED,
            f"parameter mac: {call.text('mac')!r} is not a unicast MAC address such as 00:00:5e:00:01:33",
        )
    if not _NAME.fullmatch(call.text("name")):
        fail(
            Exit.NOT_CONFIGURED, f"parameter name: {call.text('name')!r} is not an interface name of 1 to 15 characters"
        )
    _named_witnesses(call)


def _named_witnesses(call: Call) -> list[Neighbour]:
    try:
        return [ipaddress.ip_address(word) for word in call.text("witnesses").split()]
    except ValueError as error:
        fail(Exit.NOT_CONFIGURED, f"parameter witnesses: {error}")


def _known_neighbours(nic: str) -> list[Neighbour]:
    """Return the gateways on an interface, followed by the hosts in its neighbour cache."""
    routes = "".join(iproute.ip(family, "route", "show", "dev", nic).output for family in ("-4", "-6"))
    heard = [line for line in iproute.ip("neighbour", "show", "dev", nic).output.splitlines() if " lladdr " in line]
    found = [*re.findall(r"via (?:inet6? )?(\S+)", routes), *(line.split()[0] for line in heard)]
    return [ipaddress.ip_address(text) for text in dict.fromkeys(found)][:_NEIGHBOURS_MAX]


def _interface(name: str) -> KernelInterface | None:
    with Kernel() as kernel:
        return kernel.interface(name) if name else None


def _ours(call: Call) -> KernelInterface | None:
    """Return the configured macvlan interface if this agent created it, otherwise None.

    The agent sets `arp_ignore` and `accept_local` before it brings its interface up. An interface that is up with
    neither sysctl set was therefore created by another program.
    """
    found = _interface(call.text("name"))
    if found is None or found.kind != "macvlan" or found.mac.hex(":") != _mac(call):
        return None
    is_prepared = any(read_state(_setting(found.name, name)) == "1\n" for name in ("arp_ignore", "accept_local"))
    return found if is_prepared or not found.up else None


def _setting(interface: str, name: str) -> Path:
    return Path("/proc/sys/net/ipv4/conf", interface, name)


def _parent_settings_file(call: Call) -> Path:
    """Return the state file that lists the sysctls that the agent has enabled on the macvlan's parent interface.

    All resources on that interface share the file. The last of them to stop resets the sysctls to 0.
    """
    return call.state_directory / f"vmac-{call.text('nic')}.settings"


def _start(call: Call) -> Exit:
    nic, name = call.text("nic"), call.text("name")
    below = _interface(nic)
    if below is None:
        fail(Exit.GENERIC, f"there is no interface {nic} on this node")
    if _interface(name) is None:
        _write_drop_in(call)
    if _ours(call) is None:
        iproute.change("link", "add", "link", nic, "name", name, "address", _mac(call), "type", "macvlan")
    iproute.ip("link", "set", "dev", name, "addrgenmode", "none")  # fails harmlessly if IPv6 is disabled
    _configure_macvlan(call)
    _configure_parent(call)
    iproute.change("link", "set", "dev", name, "up")
    _add_link_local_address(call)
    if call.flag("check"):
        _check(call, below)
    return Exit.OK


def _macvlan_settings(call: Call) -> dict[str, str]:
    """Return the sysctls of the macvlan interface, by their paths below /proc/sys."""
    name = call.text("name")
    settings = {f"net/ipv4/conf/{name}/{key}": value for key, value in _MACVLAN_SETTINGS.items()}
    # Router advertisements would add addresses that are derived from the virtual MAC address (RFC 5798, 7.4).
    settings[f"net/ipv6/conf/{name}/autoconf"] = "0"
    if _mac(call).startswith(_VRRP_IPV6):
        settings[f"net/ipv6/conf/{name}/disable_ipv6"] = "0"
    elif _mac(call).startswith(_VRRP_IPV4):
        settings[f"net/ipv6/conf/{name}/accept_ra"] = "0"
    return settings


def _configure_macvlan(call: Call) -> None:
    for key, value in _macvlan_settings(call).items():
        if read_state(Path("/proc/sys", key)) not in (None, f"{value}\n"):
            Path("/proc/sys", key).write_text(value, encoding="ascii")


def _drop_in(call: Call) -> Path | None:
    """Return the interface's sysctl.d(5) file, or None if that format cannot express the interface's name."""
    name = call.text("name")
    return _DROP_INS / f"99-vmac-{name}.conf" if re.fullmatch(r"[\w.-]{1,15}", name) else None


def _write_drop_in(call: Call) -> None:
    """Exempt the interface from patterns such as `net.ipv4.conf.*.rp_filter` in the system's sysctl files.

    udev applies those files to each new interface, possibly after the start has completed.
    """
    if path := _drop_in(call):
        created = [path] if _DROP_INS.exists() else [_DROP_INS, path]
        with contextlib.suppress(agent.AgentError):  # the monitor also restores the settings
            write_state(path, "".join(f"-{key} = {value}\n" for key, value in _macvlan_settings(call).items()))
        selinux.copy_label(Path("/etc/sysctl.d"), created)


def _add_link_local_address(call: Call) -> None:
    """Give the interface a link-local address if it uses IPv6. Linux needs one to find neighbours when it forwards.

    The address differs between nodes. It is deprecated, so that a link-local virtual IP remains the preferred source.
    """
    name = call.text("name")
    if read_state(Path(f"/proc/sys/net/ipv6/conf/{name}/disable_ipv6")) != "0\n":
        return
    rows = [line.split() for line in (read_state(Path("/proc/net/if_inet6")) or "").splitlines()]
    addresses = [row[0] for row in rows if row[-1] == name]
    if any(each.startswith("fe80") for each in addresses) or (not addresses and _mac(call).startswith(_VRRP_IPV4)):
        return
    with Kernel() as kernel:
        own, below = kernel.interface(name), kernel.interface(call.text("nic"))
        if own and below:
            ip = ipaddress.IPv6Address("fe80::") + int.from_bytes(hashlib.sha256(below.mac + own.mac).digest()[:8])
            kernel.add(own, str(ip), 64, broadcast="", label="", nodad=True, noprefixroute=False, preferred_s=0)


def _configure_parent(call: Call) -> None:
    nic = call.text("nic")
    unset = [name for name in _PARENT_SETTINGS if _setting(nic, name).read_text(encoding="ascii").strip() == "0"]
    if unset:
        write_state(
            _parent_settings_file(call), " ".join([*(read_state(_parent_settings_file(call)) or "").split(), *unset])
        )
    for name in unset:
        _setting(nic, name).write_text(_PARENT_SETTINGS[name], encoding="ascii")


def _check(call: Call, below: KernelInterface) -> None:
    made = _ours(call)
    assert made is not None
    neighbours = _named_witnesses(call) or _known_neighbours(below.name)
    found = probe_mac(made, below, neighbours, min(_PROBE_TIMEOUT_S, call.limit_s / 2))
    if found is MacProbeResult.SWALLOWED:
        fail(
            Exit.GENERIC,
            f"a switch drops frames from {_mac(call)}: neighbours reply only to the MAC address of "
            f"{below.name}. Allow the virtual MAC address in the switch's 'port security' or 'forged "
            "transmits' setting, or disable use_vmac",
        )
    if found is MacProbeResult.UNKNOWN:
        sys.stderr.write(f"cannot verify that the network accepts {_mac(call)}: no neighbour replies on {below.name}\n")


def _stop(call: Call) -> Exit:
    if _ours(call) is not None:
        iproute.change("link", "delete", "dev", call.text("name"), "type", "macvlan")
    if (drop_in := _drop_in(call)) and _interface(call.text("name")) is None:
        with contextlib.suppress(OSError):
            drop_in.unlink()
    changed = read_state(_parent_settings_file(call)) if _NAME.fullmatch(call.text("nic")) else None
    if changed is not None and f"@{call.text('nic')}:" not in iproute.ip("link", "show", "type", "macvlan").output:
        for name in changed.split():
            with contextlib.suppress(OSError):
                _setting(call.text("nic"), name).write_text("0", encoding="ascii")
        discard_state(_parent_settings_file(call))
    return Exit.OK


def _monitor(call: Call) -> Exit:
    found = _ours(call)
    if found is None:
        with Kernel() as kernel:
            postpone_until_usable(kernel, call.text("nic"))
        return Exit.NOT_RUNNING
    watch.interface(found.index)
    if not found.up:
        fail(Exit.GENERIC, f"{found.name} is down")
    if not call.is_probe:
        _configure_macvlan(call)
        _add_link_local_address(call)
        _configure_parent(call)  # another resource's stop may have reset the settings during this one's start
    return Exit.OK


AGENT = Agent(
    name="vmac",
    version="1.0",
    short="Virtual MAC address",
    long="Creates a macvlan interface with a fixed MAC address, for networks where hosts ignore gratuitous ARP.\n"
    "Virtual IPs on this interface keep their MAC address after a failover. List them after this resource in a\n"
    "group, with nic set to the interface's name. The start probes neighbouring hosts from the MAC address and\n"
    "fails if a switch drops the frames. While the resource runs, the parent interface answers ARP only for its\n"
    "own addresses. The agent requires the ip command.",
    parameters=(
        Parameter("nic", "Parent interface", "The interface on which to create the macvlan interface.", required=True),
        Parameter("name", "Name", "Name of the macvlan interface to create.", required=True, unique=True),
        Parameter(
            "mac",
            "MAC address",
            "The virtual MAC address. VRRP uses 00:00:5e:00:01:ID for IPv4 and 00:00:5e:00:02:ID for IPv6.",
            required=True,
        ),
        Parameter(
            "check",
            "Test the MAC address",
            "Whether a start checks that the network accepts the MAC address.",
            "boolean",
            "true",
        ),
        Parameter(
            "witnesses",
            "Hosts to probe",
            "Space-separated IP addresses on the same link, preferably beyond the switch, for testing the MAC\n"
            "address. Defaults to the gateways and the hosts in the neighbour cache.",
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
