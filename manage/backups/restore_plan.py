"""Validates a backup and adapts its files to the machine on which it is restored, without I/O.

The configuration is restored in maintenance mode, so that no service is started and no node is fenced. A restore cannot
know whether the old machines are powered off or whether the services' data has been restored.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import voters
from cib.disk.startup_recovery import file_errors
from cib.document import Document
from cib.operations import apply_requests
from cib.property_requests import set_property
from cib.requests import Request
from cib.schema import validate
from heartbeat.config.authkeys import AuthKeys, parse_authkeys
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf
from heartbeat.config.ha_cf_editing import CannotChange, with_moved_address, with_node
from heartbeat.config.links import Link, Mcast, Ucast
from heartbeat.ip_addresses import canonical_address, is_ipv6, is_link_local, parsed
from ipc import exit_codes
from ipc.text.config_file_errors import Problem, render
from ipc.tool_error import Failure
from manage.backups import corosync_files
from manage.backups.archive import Backup, BackupOrigin, SavedFile
from manage.backups.corosync_files import Ring
from manage.nodes.joining.config_file_transfer import AUTHKEYS, HA_CF
from manage.nodes.joining.interface_matching import with_interface_names
from manage.nodes.joining.messages import Finding, Interface, Machine
from manage.stack.corosync.node_list import is_address

_MAINTENANCE = "/cib/configuration/crm_config/cluster_property_set/nvpair[@name='maintenance-mode']"
_OF_ONE_NODE = ("console.pem",)
"""The configuration files that are valid only on the node that made the backup."""


class RestorePlan(Struct, frozen=True):
    """The files of a backup as adapted to one machine, and any problems that prevent the restore."""

    files: tuple[SavedFile, ...]
    config: HaConfig
    keys: AuthKeys
    nodes: tuple[str, ...]
    findings: tuple[Finding, ...]
    ring: Ring | None = None
    """The Corosync configuration, if the cluster uses Corosync."""


def plan_restore(backup: Backup, here: Machine, moved: Mapping[str, str], source: str) -> RestorePlan:
    """Adapt a backup to this machine. `moved` maps old node addresses to new ones. Raises Failure if it is unusable."""
    document = _document(backup.cib, f"{source}: cib.xml")
    texts = {file.name: file.content for file in backup.files if file.place == "config"}
    saved = _config(texts.get(HA_CF, b""), backup.origin.node, source)
    conf = next(
        (each for each in backup.files if (each.place, f"/{each.name}") == ("machine", str(corosync_files.CONF))), None
    )
    corosync = (
        corosync_files.read(conf.content if conf else b"", f"{source}: {corosync_files.CONF}")
        if saved.engine == "corosync"
        else None
    )
    _reject_unexpected_files(backup, source)
    nodes = voters(document) or saved.nodes
    if here.name not in nodes:
        text = f"the host name {here.name} does not match any node in {source} ({', '.join(nodes)})"
        raise Failure(exit_codes.CONFIG, f"{text}. Add '--node-name NAME' with one of these names")
    keys = parse_authkeys(texts.get(AUTHKEYS, b""), Path(f"{source}: {AUTHKEYS}"))
    if keys.keys is None:
        raise _unusable(keys.problems, source)
    ha_cf = texts[HA_CF] if corosync else _ha_cf(texts[HA_CF], saved, backup.origin, here, moved)
    config = _config(ha_cf, here.name, source)
    files = [
        replace(file, content=ha_cf) if (file.place, file.name) == ("config", HA_CF) else file
        for file in backup.files
        if file.name not in _OF_ONE_NODE or here.name == backup.origin.node
    ]
    files.append(SavedFile("state", "cib/cib.xml", _in_maintenance(document), 0o600))
    if conf is not None and corosync is not None:
        content = corosync_files.with_moved(conf.content, moved)
        files[files.index(conf)], corosync = replace(conf, content=content), corosync_files.read(content)
        return RestorePlan(
            tuple(files), config, keys.keys, nodes, tuple(corosync_files.about_addresses(corosync, here)), corosync
        )
    return RestorePlan(tuple(files), config, keys.keys, nodes, tuple(_about_addresses(config, here, len(nodes))))


def _document(cib: bytes, source: str) -> Document:
    document = Document.from_bytes(cib, source)
    if errors := file_errors(document, cib, validate, source):
        text = f"{source} is not a valid configuration for this version"
        raise Failure(exit_codes.CONFIG, text, tuple(f"  {report.sentence()}" for report in errors))
    return document


def _in_maintenance(document: Document) -> bytes:
    """Return a CIB from a backup with maintenance mode enabled.

    Its admin_epoch is also incremented, so that it wins over the other nodes' CIBs when the nodes start together.
    """
    requests = [Request("delete", xpath=_MAINTENANCE, multiple=True)] if document.root.xpath(_MAINTENANCE) else []
    apply_requests(document, [*requests, set_property("maintenance-mode", "true")])
    document.set_attribute(document.root, "admin_epoch", str(document.version.admin_epoch + 1))
    return document.to_disk_bytes()


def _reject_unexpected_files(backup: Backup, source: str) -> None:
    """Reject state other than secrets. It belongs to one run of one node."""
    for file in backup.files:
        if file.place == "state" and not file.name.startswith("secrets/"):
            text = f"{source} contains {file.place}/{file.name}, which the saved configuration does not need"
            raise Failure(exit_codes.DATA_ERROR, f"{text}: expected a file created by 'crm cluster backup'")


def _config(ha_cf: bytes, node: str, source: str) -> HaConfig:
    result = parse_ha_cf(ha_cf, Path(f"{source}: {HA_CF}"), node)
    if result.config is None:
        raise _unusable(result.problems, source)
    return result.config


def _unusable(problems: Sequence[Problem], source: str) -> Failure:
    lines = tuple(f"  {render(problem)}" for problem in problems if problem.severity == "error")
    return Failure(exit_codes.CONFIG, f"cannot restore {source}: its ha.cf or authkeys has errors", lines)


def _ha_cf(data: bytes, saved: HaConfig, origin: BackupOrigin, here: Machine, moved: Mapping[str, str]) -> bytes:
    """Return the saved ha.cf with the new node addresses and this machine's interface names."""
    text = data.decode(errors="surrogateescape")
    used = [each for each in origin.interfaces if any(link.device == each.device for link in saved.links)]
    try:
        # A manually written file may list only the other nodes' addresses.
        text = with_node(text, origin.node, [(each.device, each.address) for each in used if _is_named(each, saved)])
        for number, old in enumerate(moved):  # Use placeholders, since two nodes may have swapped addresses.
            text = with_moved_address(text, old, f"moved-{number}")
        for number, new in enumerate(moved.values()):
            text = with_moved_address(text, f"moved-{number}", new)
    except CannotChange as error:
        raise Failure(exit_codes.USAGE, f"the saved {HA_CF}: {error}") from None
    devices = {each.device: _device(each, moved.get(each.address, each.address), here) for each in used}
    return with_interface_names(text, devices).encode(errors="surrogateescape")


def _is_named(interface: Interface, config: HaConfig) -> bool:
    """Return whether an interface address belongs to a unicast link."""
    lines = [link for link in config.links if isinstance(link, Ucast) and link.device == interface.device]
    if is_link_local(interface.address):
        return any(is_link_local(line.address) for line in lines)
    return any(line.matches_family(interface.address) for line in lines)


def _device(saved: Interface, address: str, here: Machine) -> str:
    """Return the name of the local interface in the same network as an interface recorded in the backup.

    If there is none, return the recorded name.
    """
    near = [each.device for each in here.interfaces if parsed(address) in each.network]
    if is_link_local(address):  # Every interface is in the link-local network.
        near = [each.device for each in here.interfaces if each.address == canonical_address(address)]
    return near[0] if near and saved.device not in near else saved.device


def _about_addresses(config: HaConfig, here: Machine, nodes: int) -> Iterator[Finding]:
    """Report each cluster link on which this machine has none of the addresses listed in the restored ha.cf.

    The other nodes could not reach it over that link.
    """
    for device in dict.fromkeys(link.device for link in config.links):
        lines = [link for link in config.links if link.device == device]
        for ipv6 in sorted({_link_is_ipv6(link) for link in lines}, key=str):
            own = [each.address for each in here.interfaces if each.device == device]
            own = [address for address in own if ipv6 in (None, is_ipv6(address))]
            named = [link.address for link in lines if isinstance(link, Ucast) and _link_is_ipv6(link) == ipv6]
            if not own:
                kind = {None: "an", False: "an IPv4", True: "an IPv6"}[ipv6]
                text = (
                    f"the cluster uses a link on {device}, but this machine has no such interface with {kind} address"
                )
                yield Finding(
                    text,
                    "configure an address in the old network, or add OLD=NEW to the restore command for "
                    "each changed address",
                )
            elif len(set(named)) >= nodes and set(own).isdisjoint(named) and all(map(is_address, named)):
                text = f"the address of {here.name} on {device} is {own[0]}, but the backup lists {', '.join(named)}"
                yield Finding(
                    text,
                    f"configure the node's old address, or add OLD={own[0]} to the restore command on all "
                    "machines, where OLD is the old address",
                )


def _link_is_ipv6(link: Link) -> bool | None:
    """Return whether a link uses IPv6, or None if it uses a host name that could resolve to either family."""
    if isinstance(link, Ucast):
        return is_ipv6(link.address) if is_address(link.address) else link.only_ipv6 or None
    return isinstance(link, Mcast) and is_ipv6(link.group)
