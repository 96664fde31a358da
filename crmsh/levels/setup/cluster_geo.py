"""`crm cluster geo_init`, `geo_join` and `geo_init_arbitrator`: connect clusters at several sites with booth."""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from functools import partial

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.operation.cluster_info import machine_setup
from crmsh.levels.setup.setup_options import COMMON, applied, converted, reject_empty_values
from heartbeat import systemd_unit
from heartbeat.ip_addresses import canonical_address, is_ipv6, is_loopback, parsed
from host.joining.host_facts import addresses_of
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from manage.actions import booth_files
from manage.actions.booth_files import COMMAND_S, CONF, UNIT, BoothFiles
from manage.actions.edit_configuration import edit, read_copy
from manage.actions.node_addresses import has_address
from manage.actions.run_on_nodes import put_file, require_success, run_on
from manage.actions.ssh_logins import SshLogins, parse_login
from manage.common.option_parser import REQUIRED, Option, Parsed, named_values, parse
from manage.configuration.working_copy import WorkingCopy

_CLUSTERS = Option("clusters", ("-s", "--clusters"), value=REQUIRED)
_SOURCE = Option("source", ("-c", "--cluster-node"), value=REQUIRED)
_ARBITRATOR = Option("arbitrator", ("-a", "--arbitrator"), value=REQUIRED)
_TICKETS = Option("tickets", ("-t", "--tickets"), value=REQUIRED)
_GROUP, _ADDRESS, _DAEMON = "g-booth", "booth-ip", "booth-site"
_PROGRAMS = ("/usr/sbin/boothd", "/usr/lib/ocf/resource.d/pacemaker/booth-site")
# Debian starts a unit for every file in /etc/booth at boot. At a site, only the cluster may start booth.
_NO_AUTOSTART = f"[ ! -e /lib/systemd/system-generators/booth-generator ] || systemctl mask {UNIT}"
_DROP_IN = f"/etc/systemd/system/{UNIT}.d/retry.conf"
_RETRY = b"# At boot, booth exits if its address is not assigned yet.\n[Service]\nRestart=on-failure\nRestartSec=5\n"
_START_S, _POLL_S = 60.0, 0.5


def init(session: ShellSession, arguments: list[str]) -> None:
    """Create booth's configuration, and make this cluster the first site."""
    options = _parse("geo_init", arguments, (_CLUSTERS,), (_ARBITRATOR, _TICKETS))
    sites, tickets = _sites(options), list(dict.fromkeys(_words(options, "tickets")))
    for ticket in tickets:
        if not re.fullmatch(r"[A-Za-z][A-Za-z0-9-]{0,62}", ticket):
            raise CommandError(f"-t '{ticket}': expected up to 63 letters, digits and hyphens, starting with a letter")
    arbitrators = [_arbitrator(word, list(sites.values())) for word in _words(options, "arbitrator")]
    if len({*sites.values(), *arbitrators}) < len(sites) + len(arbitrators):
        raise CommandError("geo_init: each site and each arbitrator needs its own address")
    with applied(session, options):
        _set_up_site(session, sites, booth_files.create(sites.values(), arbitrators, tickets))
        session.info("run 'crm cluster geo_join' at each other site")
        if arbitrators:
            session.info("run 'crm cluster geo_init_arbitrator' on the arbitrator")
        elif len(sites) == 2:
            session.warning("tickets cannot fail over between two sites without an arbitrator (-a)")
        if not tickets:
            session.warning(f"no tickets were given (-t): add them to {CONF} before the other sites join")


def join(session: ShellSession, arguments: list[str]) -> None:
    """Make this cluster a site of an existing geo cluster."""
    options = _parse("geo_join", arguments, (_SOURCE, _CLUSTERS))
    sites = _sites(options)
    with applied(session, options) as logins:
        files = _fetch(logins, options)
        known = _addresses(files, "site")
        if unknown := [address for address in sites.values() if address not in known]:
            raise CommandError(f"-s: {unknown[0]} is not a site of the geo cluster: expected {' or '.join(known)}")
        _set_up_site(session, sites, files)


def init_arbitrator(session: ShellSession, arguments: list[str]) -> None:
    """Make this machine the arbitrator of an existing geo cluster."""
    options, here = _parse("geo_init_arbitrator", arguments, (_SOURCE,)), local_node_name()
    if machine_setup(session.backend).state == "running":
        raise CommandError("this machine is a cluster node: run the arbitrator on a machine outside the clusters")
    if not systemd_unit.has_unit(UNIT):
        raise CommandError(f"the systemd unit {UNIT} is missing: run '{this_family().install('booth')}'")
    with applied(session, options) as logins:
        files = _fetch(logins, options)
        known = _addresses(files, "arbitrator")
        if not any(has_address(here, address) for address in known):
            raise CommandError(f"this machine has none of the arbitrator addresses ({', '.join(known) or 'none set'})")
        _install(session, [here], files)
        require_success(f"cannot write {_DROP_IN}", put_file([here], _DROP_IN, _RETRY, 0o644, COMMAND_S))
        # 'systemctl enable' fails with booth 1.0, whose unit has an invalid alias.
        for action in ("unmask", "add-wants multi-user.target", "restart"):
            if reason := systemd_unit.run_systemctl(*action.split(), UNIT):
                raise CommandError(f"'systemctl {action} {UNIT}' failed: {reason}")
        until = time.monotonic() + _START_S
        while run_on([here], ["booth", "list"], _START_S)[0].code:
            if time.monotonic() > until:
                raise CommandError(f"the arbitrator does not respond: run 'journalctl -u {UNIT}' for details")
            time.sleep(_POLL_S)
        session.info("the arbitrator is running, and starts at boot")


def _parse(command: str, arguments: list[str], required: Sequence[Option], optional: Sequence[Option] = ()) -> Parsed:
    known = (*COMMON, *required, *optional)
    options = parse(known, arguments)
    reject_empty_values(command, known, options)
    if options.words:
        raise CommandError(f"{command}: unexpected argument '{options.words[0]}': put quotes around a list")
    for option in required:
        if not options.has(option.key):
            raise CommandError(f"{command}: {option.names[1]} is required: see 'crm help cluster {command}'")
    return options


def _words(options: Parsed, key: str) -> list[str]:
    return re.findall(r"[^\s,;]+", " ".join(options.all(key)))


def _sites(options: Parsed) -> dict[str, str]:
    """Return the virtual IP of each site, by cluster name."""
    sites = {}
    for name, word in named_values(_words(options, "clusters")).items():
        address = parsed(word)
        if address is None or "%" in word or address.is_multicast or address.is_unspecified or address.is_loopback:
            raise CommandError(f"-s '{name}={word}': expected a cluster name and a virtual IP, as in east=192.0.2.10")
        sites[name] = canonical_address(word)
    if len(set(sites.values())) < max(2, len(sites)):
        raise CommandError("-s: expected at least two clusters, each with its own address")
    if len(set(map(is_ipv6, sites.values()))) > 1:
        raise CommandError("-s: booth cannot mix IPv4 and IPv6 addresses")
    return sites


def _arbitrator(word: str, sites: list[str]) -> str:
    """Resolve the arbitrator's name once, because it may resolve to a loopback address on the arbitrator itself."""
    for address in addresses_of(word):
        if is_ipv6(address) == is_ipv6(sites[0]) and not is_loopback(address):
            return canonical_address(address)
    raise CommandError(
        f"-a '{word}': expected the IPv{6 if is_ipv6(sites[0]) else 4} address or name of another machine"
    )


def _fetch(logins: SshLogins, options: Parsed) -> BoothFiles:
    return booth_files.fetch(logins, converted("-c", options.get("source"), parse_login))


def _addresses(files: BoothFiles, role: str) -> list[str]:
    return [canonical_address(address) for word in files.values(role) for address in addresses_of(word)]


def _set_up_site(session: ShellSession, sites: dict[str, str], files: BoothFiles) -> None:
    setup = machine_setup(session.backend)
    if setup.state != "running":
        raise CommandError("the cluster is not running on this machine: create or start this site's cluster first")
    if setup.cluster not in sites:
        raise CommandError(f"-s lists {', '.join(sites)}, but this cluster is named '{setup.cluster}'")
    address, copy = sites[setup.cluster], read_copy(session.backend)
    text = f"every node must be reachable and have booth installed ('{this_family().install('booth-pacemaker')}')"
    require_success(text, run_on(setup.nodes, ["ls", *_PROGRAMS], COMMAND_S))
    if not _address_resource(copy, address):
        for node in setup.nodes:
            if has_address(node, address):  # Stopping the resource would remove the node's own address.
                raise CommandError(f"-s: {node} already has the address {address}: choose an unused address")
    add_resources(copy, address)  # Detect name conflicts before any file is written.
    _install(session, setup.nodes, files)
    require_success(f"cannot mask {UNIT}", run_on(setup.nodes, ["sh", "-c", _NO_AUTOSTART], COMMAND_S))
    edit(session.backend, partial(add_resources, address=address))
    session.info(f"booth is configured at {address}: to start it, run 'crm resource start {_GROUP}'")


def _install(session: ShellSession, nodes: Sequence[str], files: BoothFiles) -> None:
    conflicts = booth_files.conflicts(nodes, files)
    if conflicts and not session.force:
        text = "booth already has a different configuration, so nothing was changed (-F replaces these files)"
        raise CommandError(text, tuple(f"  {each}" for each in conflicts))
    booth_files.install(nodes, files)
    if conflicts:
        session.warning("booth's files were replaced: update all sites and the arbitrator, and restart booth on each")


def _address_resource(copy: WorkingCopy, address: str) -> str:
    """Return the ID of the resource that manages a virtual IP, or an empty string."""
    for primitive in copy.document.root.iter("primitive"):
        values = [pair.get("value", "") for pair in primitive.iter("nvpair") if pair.get("name") == "ip"]
        if primitive.get("type") in ("IPaddr", "IPaddr2") and parsed(address) in map(parsed, values):
            return primitive.get("id", "")
    return ""


def add_resources(copy: WorkingCopy, address: str) -> None:
    """Add booth's stopped resource group, unless it exists. Raises CommandError if one of its names is in use.

    An existing resource for the address is reused, because a second one could start the address on another node.
    """
    existing = _address_resource(copy, address)
    taken = [name for name in (_GROUP, _DAEMON, _ADDRESS) if name != existing and copy.find(name) is not None]
    if existing and taken == [_GROUP, _DAEMON]:
        return
    if taken:
        raise CommandError(f"cannot configure booth at {address}: first delete or rename {', '.join(taken)}")
    monitor = "op monitor interval=10s timeout=20s"
    copy.enter(
        f"primitive {_DAEMON} ocf:pacemaker:booth-site params config=booth meta resource-stickiness=INFINITY {monitor}"
    )
    if existing:
        copy.enter(f"group {_GROUP} {_DAEMON} meta target-role=Stopped")
        copy.enter(f"colocation {copy.free_id('booth-with-ip')} inf: {_GROUP} {existing}")
        copy.enter(f"order {copy.free_id('booth-after-ip')} Mandatory: {existing} {_GROUP}")
    else:
        copy.enter(f"primitive {_ADDRESS} ocf:heartbeat:IPaddr2 params ip={address} {monitor}")
        copy.enter(f"group {_GROUP} {_ADDRESS} {_DAEMON} meta target-role=Stopped")
    # Remote nodes do not receive booth's files.
    copy.enter(
        f"location {copy.free_id('booth-on-members')} {_GROUP} resource-discovery=never rule -inf: #kind ne cluster"
    )
