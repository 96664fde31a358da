"""Move IPVS virtual servers into separate keepalived files, which a resource runs on the virtual IP's node."""

from __future__ import annotations

import ipaddress
import shlex
from collections.abc import Iterator, Sequence

from manage.importers.keepalived.files_per_node import short_name
from manage.importers.keepalived.parser import Statement
from manage.importers.keepalived.preprocessor import HOME
from manage.importers.keepalived.resource_builder import ResourceBuilder, operations
from manage.importers.keepalived.script_checks import NOTIFY_SCRIPT_ADVICE, Command, require_script
from manage.importers.keepalived.settings import Settings
from manage.importers.keepalived.unsupported_keywords import FOR_THE_CHECKER
from manage.importers.keepalived.vrrp_groups import Service
from manage.importers.proposal import NotImported, Verdict

_SCHEDULERS = ("rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "mh", "dh", "fo", "ovf", "sed", "nq", "twos")
_RANGE_MAX = 256
_SCRIPTS = ("misc_path", "notify_up", "notify_down", "quorum_up", "quorum_down")


class VirtualServers:
    """The IPVS virtual servers of all nodes, grouped by the service that owns their addresses."""

    def __init__(self, machines: dict[str, Settings], services: Sequence[Service], objects: ResourceBuilder) -> None:
        """Validate the virtual servers and assign them to services. Raises NotImported."""
        self._machines = machines
        self._objects = objects
        self._servers: dict[int | None, dict[str, list[Statement]]] = {}
        for node, settings in machines.items():
            owners = {ip: id(service) for service in services if node in service.nodes for ip in service.addresses}
            for server in (each for each in settings.for_ipvs if each.keyword == "virtual_server"):
                self._check(node, server)
                found = {owners.get(ip) for ip in _addresses(server, settings)}
                owner = found.pop() if len(found) == 1 else None
                self._servers.setdefault(owner, {}).setdefault(node, []).append(server)

    def _check(self, node: str, server: Statement) -> None:
        for each in _all_in(server):
            if each.keyword in _SCRIPTS:
                require_script(
                    node, Command(each.place, tuple(_words_of_script(each))), NOTIFY_SCRIPT_ADVICE, self._objects
                )
        for each in server.inner:
            if each.keyword in ("vrrp_instance", "virtual_server"):
                raise NotImported((each.place, f"{each.keyword} is inside another block: a }} is missing above"))
            if each.keyword in ("lb_algo", "lvs_sched") and each.value() not in _SCHEDULERS:
                self._objects.note(
                    Verdict.TO_DO,
                    each.place,
                    f"IPVS has no scheduler '{each.value()}': specify a valid one in the file",
                )

    def member(self, service: Service, group: str) -> list[str]:
        """Add a resource that runs a service's IPVS virtual servers, and return a list with its ID.

        The list is empty if the service has no virtual servers.
        """
        servers = self._servers.get(id(service))
        if servers is None:
            return []
        text = f"keepalived still runs the virtual servers, but only on the node where {group} is active"
        other = "only the active node checks the real servers. After a failover, a failed real server "
        self._objects.note(
            Verdict.DIFFERS, None, f"{other}receives traffic until its first check, unless 'alpha' is set"
        )
        if lacking := [node for node in service.nodes if node not in servers]:
            cause = (
                f"{service.name} has virtual servers on some nodes, but none on {', '.join(lacking)}: define "
                "them in every node's keepalived.conf"
            )
            raise NotImported((next(iter(servers.values()))[0].place, cause))
        by_node = {node: servers[node] for node in service.nodes}
        return [self._resource(self._objects.new_id(f"{group}-servers"), f"ipvs-{group}", by_node, text)]

    def add_shared_clone(self) -> None:
        """Add a clone that runs the IPVS virtual servers whose addresses belong to several services or to none."""
        if servers := self._servers.get(None):
            text = (
                "virtual servers that use a firewall mark, or whose addresses do not belong to a single "
                "instance, run on every node that defines them"
            )
            name = self._objects.new_id("virtual-servers", may_be_taken=True)
            self._objects.clone(self._resource(name, "ipvs", servers, text), list(servers))

    def _resource(self, name: str, file: str, by_node: dict[str, list[Statement]], text: str) -> str:
        objects, path = self._objects, f"{HOME}/{file}.conf"
        objects.file(path, _text({node: _sections(self._machines[node], own) for node, own in by_node.items()}), 0o600)
        for node, own in by_node.items():
            objects.require(node, "command -v keepalived", "virtual servers need keepalived, which is not installed")
            for server in own:
                objects.note(Verdict.DIFFERS, server.place, text)
        objects.lines.append(f"primitive {name} ocf:pacekeeper:ipvs params config={path} {operations(5, 30)}")
        return name


def _all_in(block: Statement) -> Iterator[Statement]:
    for each in block.block or ():
        yield each
        yield from _all_in(each)


def _words_of_script(statement: Statement) -> list[str]:
    try:
        words = shlex.split(statement.value("a program"))
    except ValueError:
        raise statement.error("a closing quote") from None
    if not words:
        raise statement.error("a program")
    return words


def _group_of(server: Statement, settings: Settings) -> Statement | None:
    if server.words[1:2] != ["group"]:
        return None
    for each in settings.for_ipvs:
        if each.keyword == "virtual_server_group" and each.words[1:2] == server.words[2:3]:
            return each
    raise server.error("the name of a virtual_server_group")


def _addresses(server: Statement, settings: Settings) -> Iterator[str]:
    """Yield the IP addresses of an IPVS virtual server.

    An empty string is yielded in place of a firewall mark, or of an address range that is too large to list.
    """
    group = _group_of(server, settings)
    for line, word in [(each, each.words[0]) for each in group.inner] if group else [(server, server.value())]:
        first, _, last = word.partition("-")
        try:
            network = None if word == "fwmark" else ipaddress.ip_network(first, strict=False)
            end = None if network is None else _last(str(network[0]), last) if last else network[-1]
        except ValueError:
            raise line.error("an address, fwmark or group") from None
        if network is None or end is None or int(end) - int(network[0]) > _RANGE_MAX:
            yield ""
        else:
            yield from (str(network[0] + offset) for offset in range(int(end) - int(network[0]) + 1))


def _last(first: str, written: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Parse the end of an address range, which may be abbreviated to its last component."""
    mark = ":" if ":" in first else "."
    return ipaddress.ip_address(written if mark in written else first.rpartition(mark)[0] + mark + written)


def _sections(settings: Settings, servers: list[Statement]) -> list[list[Statement]]:
    """Return the sections of one node's IPVS file, in the order that keepalived requires."""
    shared = [_for_own_servers(each) for each in settings.globals if FOR_THE_CHECKER.fullmatch(each.keyword)]
    has_files = any(each.keyword == "FILE_CHECK" for server in servers for each in _all_in(server))
    groups = {id(group): group for server in servers if (group := _group_of(server, settings)) is not None}
    return [
        [Statement(shared[0].place, ["global_defs"], shared)] if shared else [],
        [each for each in settings.for_ipvs if each.keyword == "SSL"],
        settings.track_files if has_files else [],
        list(groups.values()),
        servers,
    ]


def _for_own_servers(statement: Statement) -> Statement:
    """Add the `VS` argument to `lvs_flush_on_stop`, so that keepalived removes only its own virtual servers when it
    stops.

    Otherwise, stopping one resource would flush the IPVS entries of other resources.
    """
    is_flush = statement.keyword.startswith("lvs_flush")
    return Statement(statement.place, ["lvs_flush_on_stop", "VS"]) if is_flush else statement


def _text(by_node: dict[str, list[list[Statement]]]) -> str:
    """Render one file for all nodes, with `@node` conditions on the blocks that differ."""
    lines = ["# For 'keepalived --check', which the cluster runs."]
    for section in zip(*by_node.values(), strict=True):
        blocks: dict[tuple[str, ...], dict[str, None]] = {}
        for node, statements in zip(by_node, section, strict=True):
            for statement in statements:
                blocks.setdefault(tuple(statement.lines()), {})[node] = None
        for block, nodes in blocks.items():
            marks = [""] if len(nodes) == len(by_node) else [f"@{short_name(node)} " for node in nodes]
            lines += [mark + line for mark in marks for line in block]
    return "".join(f"{line}\n" for line in lines)
