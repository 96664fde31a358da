"""Connects clusters at several sites with booth. `sites` maps each cluster's name to its virtual IP."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from heartbeat import systemd_unit
from heartbeat.ip_addresses import canonical_address, parsed
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from ipc.system.waiting import wait_for
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.geo_tickets import booth_files
from manage.geo_tickets.booth_files import COMMAND_S, CONF, UNIT, BoothFiles
from manage.nodes.joining.host_facts import addresses_of
from manage.nodes.remote_execution.node_addresses import has_address
from manage.nodes.remote_execution.run_on_nodes import put_file, require_success, run_everywhere, run_on, systemctl
from manage.nodes.remote_execution.ssh_logins import Login, SshLogins
from manage.nodes.setup.machine_state import machine_setup
from manage.procedures.procedure import ProcedureContext, ProcedureError

_GROUP, _ADDRESS, _DAEMON = "g-booth", "booth-ip", "booth-site"
_PROGRAMS = ("/usr/sbin/boothd", "/usr/lib/ocf/resource.d/pacemaker/booth-site")
# Debian starts a unit for every file in /etc/booth at boot. At a site, only the cluster may start booth.
_NO_AUTOSTART = f"[ ! -e /lib/systemd/system-generators/booth-generator ] || systemctl mask {UNIT}"
_DROP_IN = f"/etc/systemd/system/{UNIT}.d/retry.conf"
_RETRY = b"# At boot, booth exits if its address is not assigned yet.\n[Service]\nRestart=on-failure\nRestartSec=5\n"
_START_S = 60.0


def create(
    context: ProcedureContext, sites: dict[str, str], arbitrators: Sequence[str], tickets: Sequence[str]
) -> None:
    """Create booth's configuration, and make this cluster the first site."""
    _set_up_site(context, sites, booth_files.create(sites.values(), arbitrators, tickets))
    context.info("run 'crm cluster geo_join' at each other site")
    if arbitrators:
        context.info("run 'crm cluster geo_init_arbitrator' on the arbitrator")
    elif len(sites) == 2:
        context.warning("tickets cannot fail over between two sites without an arbitrator (-a)")
    if not tickets:
        context.warning(f"no tickets were given (-t): add them to {CONF} before the other sites join")


def join(context: ProcedureContext, sites: dict[str, str], logins: SshLogins, source: Login) -> None:
    """Make this cluster a site of the geo cluster to which the machine `source` belongs."""
    files = booth_files.fetch(logins, source)
    known = _addresses(files, "site")
    if unknown := [address for address in sites.values() if address not in known]:
        raise ProcedureError(f"-s: {unknown[0]} is not a site of the geo cluster: expected {' or '.join(known)}")
    _set_up_site(context, sites, files)


def set_up_arbitrator(context: ProcedureContext, logins: SshLogins, source: Login) -> None:
    """Make this machine the arbitrator of the geo cluster to which the machine `source` belongs."""
    if machine_setup(context.backend).state == "running":
        raise ProcedureError("this machine is a cluster node: run the arbitrator on a machine outside the clusters")
    if not systemd_unit.has_unit(UNIT):
        raise ProcedureError(f"the systemd unit {UNIT} is missing: run '{this_family().install('booth')}'")
    here, files = local_node_name(), booth_files.fetch(logins, source)
    known = _addresses(files, "arbitrator")
    if not any(has_address(here, address) for address in known):
        raise ProcedureError(f"this machine has none of the arbitrator addresses ({', '.join(known) or 'none set'})")
    _install(context, [here], files)
    require_success(f"cannot write {_DROP_IN}", put_file([here], _DROP_IN, _RETRY, 0o644, COMMAND_S))
    # 'systemctl enable' fails with booth 1.0, whose unit has an invalid alias.
    for action in ("unmask", "add-wants multi-user.target", "restart"):
        systemctl([here], *action.split(), UNIT)
    if not wait_for(lambda: not run_on([here], ["booth", "list"], _START_S)[0].code, _START_S, 0.5):
        raise ProcedureError(f"the arbitrator does not respond: run 'journalctl -u {UNIT}' for details")
    context.info("the arbitrator is running, and starts at boot")


def _addresses(files: BoothFiles, role: str) -> list[str]:
    return [canonical_address(address) for word in files.values(role) for address in addresses_of(word)]


def _set_up_site(context: ProcedureContext, sites: dict[str, str], files: BoothFiles) -> None:
    setup = machine_setup(context.backend)
    if setup.state != "running":
        raise ProcedureError("the cluster is not running on this machine: create or start this site's cluster first")
    if setup.cluster not in sites:
        raise ProcedureError(f"-s lists {', '.join(sites)}, but this cluster is named '{setup.cluster}'")
    address, copy = sites[setup.cluster], read_copy(context.backend)
    text = f"every node must be reachable and have booth installed ('{this_family().install('booth-pacemaker')}')"
    run_everywhere(setup.nodes, ["ls", *_PROGRAMS], text)
    if not _address_resource(copy, address):
        for node in setup.nodes:
            if has_address(node, address):  # Stopping the resource would remove the node's own address.
                raise ProcedureError(f"-s: {node} already has the address {address}: choose an unused address")
    add_resources(copy, address)  # Detect name conflicts before any file is written.
    _install(context, setup.nodes, files)
    run_everywhere(setup.nodes, ["sh", "-c", _NO_AUTOSTART], f"cannot mask {UNIT}")
    edit(context.backend, partial(add_resources, address=address))
    context.info(f"booth is configured at {address}: to start it, run 'crm resource start {_GROUP}'")


def _install(context: ProcedureContext, nodes: Sequence[str], files: BoothFiles) -> None:
    conflicts = booth_files.conflicts(nodes, files)
    if conflicts and not context.force:
        text = "booth already has a different configuration, so nothing was changed (-F replaces these files)"
        raise ProcedureError(text, tuple(f"  {each}" for each in conflicts))
    booth_files.install(nodes, files)
    if conflicts:
        context.warning("booth's files were replaced: update all sites and the arbitrator, and restart booth on each")


def _address_resource(copy: WorkingCopy, address: str) -> str:
    """Return the ID of the resource that manages a virtual IP, or an empty string."""
    for primitive in copy.document.root.iter("primitive"):
        values = [pair.get("value", "") for pair in primitive.iter("nvpair") if pair.get("name") == "ip"]
        if primitive.get("type") in ("IPaddr", "IPaddr2") and parsed(address) in map(parsed, values):
            return primitive.get("id", "")
    return ""


def add_resources(copy: WorkingCopy, address: str) -> None:
    """Add booth's stopped resource group, unless it exists. Raises ProcedureError if one of its names is in use.

    An existing resource for the address is reused, because a second one could start the address on another node.
    """
    existing = _address_resource(copy, address)
    taken = [name for name in (_GROUP, _DAEMON, _ADDRESS) if name != existing and copy.find(name) is not None]
    if existing and taken == [_GROUP, _DAEMON]:
        return
    if taken:
        raise ProcedureError(f"cannot configure booth at {address}: first delete or rename {', '.join(taken)}")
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
