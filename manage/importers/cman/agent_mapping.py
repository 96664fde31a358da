"""Map rgmanager's resource types to resource agents and parameters, based on their metadata.

Built-in agents are preferred. For example, the Filesystem agent of resource-agents rejects `fstype=auto`.
"""

from __future__ import annotations

import ipaddress
import re
import shlex
import zlib
from collections.abc import Callable, Sequence
from pathlib import PurePosixPath

from msgspec import Struct, field

from ipc.access.secret_masking import is_masked
from ipc.system.linux_distribution import INIT_DIRECTORIES, this_family
from manage.importers.cman.resource_trees import Resource
from manage.importers.proposal import Verdict
from manage.importers.proposal_builder import ProposalBuilder

_MYSQL_DATA = "/var/lib/mysql"
_VOLUME = re.compile(r"/dev/(mapper/[^/-]+-|(?!(mapper|mpath|md|cciss)/)[^/]+/)[^/]+")
"""Matches both forms of a logical volume's device path."""
_UUID = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")


class Counterpart(Struct):
    """The resource agent and parameters that replace an rgmanager resource.

    `claim` identifies the object that the resource manages, such as an IP address. The importer compares these values
    to detect conflicts between services.
    """

    agent: str
    parameters: dict[str, str]
    claim: str
    is_per_node: bool = False
    """Whether each node has its own independent instance of the managed object."""
    is_shared: bool = False
    """Whether the resource can be active on all nodes at once."""
    stays: bool = False
    """Whether rgmanager left the resource active after its service stopped."""
    holds_data: bool = False
    """Whether running the resource on two nodes at once can corrupt data."""
    is_unfinished: bool = False
    """Whether the resource must stay stopped until an administrator has reviewed it."""
    interval_s: int = 30
    timeout_s: int = 120
    """The start and stop timeout. It is generous because rgmanager had no timeout by default. 0 omits it."""
    more_operations: list[str] = field(default_factory=list)


def _address(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    tag = resource.tag
    try:
        address = ipaddress.ip_interface(resource.name)
    except ValueError:
        raise tag.error(f'address="{resource.name}": expected an IP address with an optional /PREFIX') from None
    tag.mark_handled("family")
    text = (
        f"{tag.place}: {address.ip} responds to ping, so its service is still running and would run twice. "
        "Stop the service in the old cluster first"
    )
    builder.require_locally(f"! ping -n -c 1 -W 1 {shlex.quote(str(address.ip))}", text)
    prefix = str(address.network.prefixlen) if "/" in resource.name else ""
    parameters = {"ip": str(address.ip), "cidr_netmask": prefix, "nic": tag.text("prefer_interface")}
    parameters["monitor_link"] = "true" if tag.flag("monitor_link", default=True) else "false"
    return Counterpart("ocf:pacekeeper:IPaddr2", parameters, f"the address {address.ip}", interval_s=20, timeout_s=20)


def _mount(resource: Resource, device: str, fstype: str, options: str = "") -> Counterpart:
    tag = resource.tag
    tag.mark_handled("fsid", "quick_status", "use_findmnt")
    directory = str(PurePosixPath(tag.needed("mountpoint")))
    parameters = {
        "device": device,
        "directory": directory,
        "fstype": fstype,
        "options": tag.text("options", options),
        "force_unmount": "" if tag.flag("force_unmount") else "false",
        "run_fsck": "force" if tag.flag("force_fsck") else "",
    }
    is_shared = tag.name != "fs"
    claim = f"the mount on {directory} of {device}" if is_shared else f"the filesystem {device}"
    agent = "ocf:pacekeeper:Filesystem"
    return Counterpart(agent, parameters, claim, is_shared=is_shared, holds_data=True, timeout_s=300)


def _disk_of(resource: Resource) -> str:
    device = resource.tag.needed("device")
    if device.startswith("/") or "=" in device or resource.tag.text("fstype") == "tmpfs":
        return device
    return f"UUID={device}" if _UUID.fullmatch(device) else f"LABEL={device}"


def _note_logical_volume(resource: Resource, service: Sequence[Resource], builder: ProposalBuilder) -> None:
    if _VOLUME.fullmatch(device := _disk_of(resource)) and not any(each.tag.name == "lvm" for each in service):
        text = f"if clvmd used to activate {device}, add an LVM-activate resource before the filesystem"
        builder.note(Verdict.TO_DO, resource.tag.place, text)


def _filesystem(resource: Resource, service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    _note_logical_volume(resource, service, builder)
    return _mount(resource, _disk_of(resource), resource.tag.text("fstype", "auto"))


def _cluster_filesystem(resource: Resource, service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    _note_logical_volume(resource, service, builder)
    found = _mount(resource, _disk_of(resource), "gfs2")
    found.stays = not resource.tag.flag("force_unmount")
    if resource.tag.choice("fstype", ("gfs", "gfs2"), "gfs2") == "gfs":
        builder.note(
            Verdict.TO_DO,
            resource.tag.place,
            "Linux no longer supports GFS: convert the filesystem to GFS2 with gfs2_convert",
        )
        found.is_unfinished = True
    return found


def _network_filesystem(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    tag = resource.tag
    host, export = tag.needed("host"), tag.text("exportpath") or tag.needed("export")
    if (fstype := tag.choice("fstype", ("nfs", "nfs4", "cifs"), "nfs")) == "cifs":
        found = _mount(resource, f"//{host}/{export.lstrip('/')}", fstype, "guest")
    else:
        found = _mount(resource, f"{host}:{export}", fstype, "sync,soft,noac")
    if is_masked("options", found.parameters["options"]):
        text = (
            "the mount options contain a password, which is masked above: use credentials=FILE to keep it "
            "out of the CIB"
        )
        builder.note(Verdict.TO_DO, tag.place, text)
    found.stays = tag.flag("no_unmount")
    return found


def _volumes(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    group = resource.tag.needed("vg_name")
    text = (
        "set up LVM system IDs as described in lvmsystemid(7). The system ID now determines which node "
        "owns a volume group. LVM tags and clvmd are no longer used for this"
    )
    builder.note(Verdict.TO_DO, resource.tag.place, text)
    parameters = {"vgname": group, "lvname": resource.tag.text("lv_name"), "vg_access_mode": "system_id"}
    return Counterpart("ocf:heartbeat:LVM-activate", parameters, f"the volume group {group}", holds_data=True)


def _script(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    path = PurePosixPath(resource.tag.needed("file"))
    text = "a script's 'status' action runs on every node, and must exit with status 3 if the service is stopped"
    builder.note(Verdict.DIFFERS, resource.tag.place, text)
    if str(path.parent) in INIT_DIRECTORIES and re.fullmatch(r"\w[\w.@-]*", path.name, re.ASCII):
        agent = f"service:{path.name}"
    else:
        # Derive the name from the full path, to avoid a conflict with a package's init script.
        name = re.sub(r"[^A-Za-z0-9_.]+", "-", str(path)).strip("-.") or "script"
        directory = this_family().init_scripts[-1]
        link = shlex.join(["ln", "-s", str(path), f"{directory}/{name}"])
        builder.note(Verdict.TO_DO, resource.tag.place, f"first run this on every node:\nmkdir -p {directory}\n{link}")
        agent = f"lsb:{name}"
    return Counterpart(agent, {}, f"the script {agent.partition(':')[2]}", is_per_node=True, timeout_s=0)


def _nfs_server(resource: Resource, _service: Sequence[Resource], _builder: ProposalBuilder) -> Counterpart:
    state = PurePosixPath(_exported(resource), resource.tag.text("nfspath", ".clumanager/nfs").lstrip("/"))
    return Counterpart("ocf:pacekeeper:nfsserver", {"nfs_shared_infodir": str(state)}, "the NFS server", True)


def _nfs_client(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    tag, directory = resource.tag, _exported(resource)
    options = [option for option in tag.text("options").split(",") if option]
    fsid = next((each[5:] for each in options if each.startswith("fsid=")), resource.inherited("fsid"))
    if not fsid:
        fsid = str(zlib.crc32(directory.encode()) % 2**31 + 1)
        builder.note(
            Verdict.DIFFERS,
            resource.use.place,
            "an fsid was generated for an export that had none, so its clients must remount it",
        )
    if not resource.is_below("nfsserver"):
        builder.note(
            Verdict.TO_DO,
            resource.use.place,
            "start the NFS server on every node, because this export is not inside an <nfsserver>",
        )
    parameters = {
        "clientspec": tag.needed("target"),
        "directory": directory,
        "fsid": fsid,
        "options": ",".join(option for option in options if not option.startswith("fsid=")),
    }
    return Counterpart("ocf:pacekeeper:exportfs", parameters, f"the export of {directory} to {tag.needed('target')}")


def _exported(resource: Resource) -> str:
    if directory := resource.inherited("path", "mountpoint"):
        return str(PurePosixPath(directory))
    raise resource.use.error(
        "expected a 'path' attribute or an enclosing <fs> element to specify the directory to export"
    )


def _apache(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    tag = resource.tag
    root = tag.text("server_root", "/etc/httpd")
    file = str(PurePosixPath(root, tag.text("config_file", "conf/httpd.conf")))
    builder.note(
        Verdict.DIFFERS,
        tag.place,
        f"{file} is used unchanged: unlike rgmanager, the cluster does not rewrite its Listen lines with "
        "the service's IP addresses",
    )
    options = f"-D{shlex.quote(resource.name)} -d {shlex.quote(root)} {tag.text('httpd_options')}".strip()
    parameters = {"configfile": file, "httpd": tag.text("httpd"), "options": options}
    return Counterpart("ocf:pacekeeper:apache", parameters, f"the web server of {file}", is_per_node=True)


def _mysql(resource: Resource, service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    tag = resource.tag
    file = tag.text("config_file", "/etc/my.cnf")
    first = next((each.name for each in service if each.tag.name == "ip"), "")
    address = tag.text("listen_address", first).partition("/")[0]
    options = f"{f'--bind-address={address}' if address else ''} {tag.text('mysqld_options')}".strip()
    parameters = {"config": file, "additional_parameters": options}
    found = Counterpart("ocf:heartbeat:mysql", parameters, f"the database of {file}", True, timeout_s=300)
    if not any(each.tag.values.get("mountpoint", "").rstrip("/") == _MYSQL_DATA for each in service):
        builder.note(
            Verdict.TO_DO,
            tag.place,
            f"set the resource's datadir parameter: the agent uses {_MYSQL_DATA} regardless of {file}",
        )
        found.is_unfinished = True
    return found


def _postgres(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    tag = resource.tag
    file = tag.text("config_file", "/var/lib/pgsql/data/postgresql.conf")
    options = tag.text("postmaster_options")
    named = re.search(r"(?<!\S)-D\s*(\S+)", options)
    data = named[1] if named else str(PurePosixPath(file).parent)
    builder.note(
        Verdict.DIFFERS,
        tag.place,
        f"{file} is used unchanged: unlike rgmanager, the cluster does not set listen_addresses to the "
        "service's IP addresses",
    )
    parameters = {
        "config": file,
        "pgdata": data,
        "pgdba": tag.text("postmaster_user"),
        "start_opt": options.replace(named[0], "").strip() if named else options,
    }
    return Counterpart("ocf:heartbeat:pgsql", parameters, f"the database in {data}", True, timeout_s=300)


def _drbd(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    name = resource.tag.needed("resource")
    text = (
        "disable any unit or script that starts DRBD, because the cluster now starts it on two nodes. For "
        "the required fencing handlers, run 'crm script show drbd'"
    )
    builder.note(Verdict.TO_DO, resource.tag.place, text)
    more = ["promote timeout=90s", "demote timeout=90s", "monitor interval=29s role=Promoted timeout=60s"]
    parameters = {"drbd_resource": name}
    claim = f"the DRBD resource {name}"
    return Counterpart("ocf:linbit:drbd", parameters, claim, holds_data=True, timeout_s=240, more_operations=more)


def _guest(resource: Resource, _service: Sequence[Resource], builder: ProposalBuilder) -> Counterpart:
    tag = resource.tag
    directory = tag.text("path", "/etc/libvirt/qemu").split(":")[0]
    file = tag.text("xmlfile", str(PurePosixPath(directory, f"{resource.name}.xml")))
    if "xmlfile" not in tag.values:
        builder.note(Verdict.TO_DO, tag.place, f"save the guest's libvirt XML as {file} on every node")
    if tag.choice("migrate", ("live", "pause"), "live") == "pause":
        builder.note(
            Verdict.DIFFERS,
            tag.place,
            "a guest is not paused while it migrates, although cluster.conf sets migrate=pause",
        )
    tag.mark_handled("use_virsh")
    uri = tag.text("hypervisor_uri", "auto")
    kind = tag.choice("hypervisor", ("auto", "qemu", "xen"), "auto")
    parameters = {
        "config": file,
        "hypervisor": {"auto": "", "qemu": "qemu:///system", "xen": "xen:///"}[kind] if uri == "auto" else uri,
        "migration_transport": "ssh",
        "migrate_options": tag.text("migrate_options"),
        "snapshot": tag.text("snapshot"),
        "monitor_scripts": "" if " " in tag.values.get("status_program", "") else tag.text("status_program"),
    }
    more = ["migrate_to timeout=600s", "migrate_from timeout=120s"]
    claim = f"the guest {resource.name}"
    return Counterpart(
        "ocf:heartbeat:VirtualDomain", parameters, claim, holds_data=True, timeout_s=300, more_operations=more
    )


COUNTERPARTS: dict[str, Callable[[Resource, Sequence[Resource], ProposalBuilder], Counterpart]] = {
    "ip": _address,
    "fs": _filesystem,
    "clusterfs": _cluster_filesystem,
    "netfs": _network_filesystem,
    "lvm": _volumes,
    "script": _script,
    "nfsserver": _nfs_server,
    "nfsclient": _nfs_client,
    "apache": _apache,
    "mysql": _mysql,
    "postgres-8": _postgres,
    "drbd": _drbd,
    "vm": _guest,
}
"""The converter for each element type. It receives the resource and its whole service, and may raise NotImported."""
