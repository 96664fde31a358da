"""Expand bundles into replicas: a container, an optional IP address, and a guest node for the bundled primitive.

Source: Pacemaker Explained, "Bundles".
"""

from __future__ import annotations

import ipaddress

from cib.values.scalars import MINUS_INFINITY
from ipc.bundle_mounts import CONTAINER_INIT, mount_options
from ipc.text.integer_parsing import is_number
from pengine.constants import ABSENT, PROBE_EXCLUSIVE, PROBE_NEVER, STOPPED
from pengine.document.cluster_state import (
    EMPTY_BLOCK,
    BundleDefinition,
    NameValueBlock,
    NameValueSet,
    OperationDefinition,
    PortMapping,
    ResourceDefinition,
    StorageMapping,
)
from pengine.limits import INSTANCES_MAX, check_instances
from pengine.working_set.cluster_model import BundleReplica, Cluster, Node, Resource
from pengine.working_set.nodes import add_node
from pengine.working_set.resources import add_instance, build_resource, connection_operation
from pengine.working_set.score_change_log import ban_everywhere, set_score

_REMOTE_PORT = "3121"
_AUTHKEY = "/etc/pacemaker/authkey"
_LOG_ROOT = "/var/log/pacemaker/bundles"
_REMOTE_COMMAND = "/usr/sbin/pacemaker-remoted"
_HOST_OF_CONTAINER = "#uname"
_INSIDE_SCORE = 500


def build_bundle(cluster: Cluster, bundle: Resource) -> bool:
    """Create a bundle's replicas and their implicit resources. Return False if its configuration is unusable."""
    definition = bundle.definition.bundle
    if definition is None:
        cluster.note(f"bundle {bundle.id} is ignored: its container runtime must be docker or podman", bundle.id)
        return False
    inside = next((item for item in bundle.definition.children if item.tag == "primitive"), None)
    is_reached = cluster.state.as_run or definition.first_address is not None or definition.control_port is not None
    if inside is not None and not is_reached:
        cluster.note(
            f"bundle {bundle.id} is ignored: a bundle with a primitive needs ip-range-start or control-port", bundle.id
        )
        return False
    check_instances(f"bundle '{bundle.id}'", "replicas", definition.replicas)
    addresses = _addresses(definition, definition.replicas)
    taken = _taken_name(cluster, bundle, definition, inside, addresses)
    if taken is not None:
        cluster.note(f"bundle {bundle.id} is ignored: its implicit resource id {taken} is already in use", bundle.id)
        return False
    bundle.settings.clone_max = definition.replicas
    bundle.settings.clone_node_max = definition.replicas_per_host
    clone: Resource | None = None
    if inside is not None:
        clone = build_resource(cluster, _clone_definition(bundle, definition, inside), bundle, None)
        if clone is None:
            return False
    for offset in range(definition.replicas):
        child = clone.children[offset] if clone is not None and offset < len(clone.children) else None
        replica = BundleReplica(offset, addresses[offset] if addresses else None, child)
        if child is not None:
            child.placement.exclusive_discovery = True
        _build_replica(cluster, bundle, definition, replica, addresses)
        bundle.replicas.append(replica)
    if clone is not None:
        for offset in _surplus_offsets(cluster, bundle, definition):
            _build_surplus_replica(cluster, bundle, definition, clone, offset)
        bundle.children.append(clone)
        bundle.bundled = clone
        _move_utilization(bundle, inside)
    return True


def _surplus_offsets(cluster: Cluster, bundle: Resource, definition: BundleDefinition) -> list[int]:
    """Return the numbers of the replicas that may still be active after `replicas` was lowered."""
    offsets = set()
    for status in cluster.state.node_status if cluster.state.as_run else ():
        prefix, _, number = (status.name or "").rpartition("-")
        if prefix != bundle.id or not is_number(number) or not definition.replicas <= int(number) < INSTANCES_MAX:
            continue
        container = f"{bundle.id}-{definition.runtime}-{number}"
        is_up = status.attributes.get("host") and status.attributes.get("container") == container
        histories = (history for host in cluster.state.node_status for history in host.resources)
        if is_up or (status.resources and any(history.id == container for history in histories)):
            offsets.add(int(number))
    return sorted(offsets)


def _build_surplus_replica(
    cluster: Cluster, bundle: Resource, definition: BundleDefinition, clone: Resource, offset: int
) -> None:
    """Add a replica that may still be running after the bundle's `replicas` setting was lowered, so that it is stopped.

    The replica is modelled as part of the bundle, so that the bundle's orderings, notifications and timeouts apply to
    the stop.
    """
    addresses = _addresses(definition, offset + 1)
    address = addresses[offset] if addresses else None
    if f"{bundle.id}-{definition.runtime}-{offset}" in cluster.by_id:
        return
    if address is not None and _address_id(bundle, address) in cluster.by_id:
        address = None
    child = add_instance(cluster, clone, offset)
    if child is None:
        return
    child.removed = False  # a removed instance would not be probed after a refresh
    child.placement.exclusive_discovery = True
    replica = BundleReplica(offset, address, child)
    _build_replica(cluster, bundle, definition, replica, addresses)
    bundle.replicas.append(replica)
    for part in (replica.ip, replica.container, replica.connection, child):
        if part is not None:
            part.settings.target_role = STOPPED
            ban_everywhere(cluster, part, "clone-max", bundle.id)


def _move_utilization(bundle: Resource, inside: ResourceDefinition | None) -> None:
    for replica in bundle.replicas:
        if replica.child is not None and inside is not None:
            replica.container.utilization = replica.child.utilization
            replica.child.utilization = {}


def _clone_definition(bundle: Resource, definition: BundleDefinition, inside: ResourceDefinition) -> ResourceDefinition:
    suffix = "master" if definition.promoted_max > 0 else "clone"
    identifier = f"{bundle.id}-{suffix}"
    meta = [
        ("ordered", "true"),
        ("clone-max", str(definition.replicas)),
        ("clone-node-max", str(definition.replicas_per_host)),
        ("globally-unique", "true" if definition.replicas_per_host > 1 else "false"),
    ]
    if definition.promoted_max > 0:
        meta += [("promotable", "true"), ("promoted-max", str(definition.promoted_max))]
    return ResourceDefinition(
        tag="clone",
        id=identifier,
        standard="",
        provider=None,
        type="",
        attributes={"id": identifier},
        meta=_block(f"{identifier}-meta", meta),
        parameters=EMPTY_BLOCK,
        utilization=EMPTY_BLOCK,
        children=(inside,),
    )


def _block(identifier: str, pairs: list[tuple[str, str]]) -> NameValueBlock:
    return NameValueBlock((NameValueSet(identifier, None, tuple(pairs)),))


def _addresses(definition: BundleDefinition, count: int) -> list[str]:
    """Return consecutive IP addresses for the replicas, skipping IPv4 addresses that end in 255 or 0."""
    if definition.first_address is None:
        return []
    addresses = [definition.first_address]
    while len(addresses) < count:
        try:
            current = ipaddress.ip_address(addresses[-1])
        except ValueError:
            return addresses * count
        if current.version == 4 and int(current) & 0xFF > 253:
            addresses.append(str(ipaddress.ip_address((int(current) & ~0xFF) + 0x101)))
        else:
            addresses.append(str(current + 1))
    return addresses


def _taken_name(
    cluster: Cluster,
    bundle: Resource,
    definition: BundleDefinition,
    inside: ResourceDefinition | None,
    addresses: list[str],
) -> str | None:
    """Check the IDs of the resources that a bundle generates. Return the first that is already in use, or None."""
    names = [f"{bundle.id}-{definition.runtime}-{offset}" for offset in range(definition.replicas)]
    names += [_address_id(bundle, address) for address in addresses[: definition.replicas]]
    if inside is not None:
        names += [f"pcmk-internal-{inside.id}-remote-{offset}" for offset in range(definition.replicas)]
    return next((name for place, name in enumerate(names) if name in cluster.by_id or name in names[:place]), None)


def _address_id(bundle: Resource, address: str) -> str:
    return f"{bundle.id}-ip-{address.replace(':', '.')}"


def _build_replica(
    cluster: Cluster, bundle: Resource, definition: BundleDefinition, replica: BundleReplica, addresses: list[str]
) -> None:
    container = _build_primitive(
        cluster,
        bundle,
        f"{bundle.id}-{definition.runtime}-{replica.offset}",
        definition.runtime,
        "heartbeat",
        _container_parameters(bundle, definition, replica, addresses, as_run=cluster.state.as_run),
        (connection_operation(f"{bundle.id}-{definition.runtime}-{replica.offset}", "monitor", "60s", ""),),
    )
    replica.container = container
    if replica.address is not None:
        identifier = _address_id(bundle, replica.address)
        parameters = [("ip", replica.address)]
        if definition.host_interface is not None:
            parameters.append(("nic", definition.host_interface))
        parameters.append(("cidr_netmask", definition.host_netmask or "32"))
        operations = (connection_operation(identifier, "monitor", "60s", ""),)
        replica.ip = _build_primitive(cluster, bundle, identifier, "IPaddr2", "heartbeat", parameters, operations)
    if replica.child is not None:
        _build_connection(cluster, bundle, definition, replica, replica.child)


def _build_primitive(
    cluster: Cluster,
    bundle: Resource,
    identifier: str,
    agent: str,
    provider: str,
    parameters: list[tuple[str, str]],
    operations: tuple[OperationDefinition, ...],
    meta: NameValueBlock = EMPTY_BLOCK,
) -> Resource:
    definition = ResourceDefinition(
        tag="primitive",
        id=identifier,
        standard="ocf",
        provider=provider,
        type=agent,
        attributes={"id": identifier, "class": "ocf", "provider": provider, "type": agent},
        meta=meta,
        parameters=_block(f"{identifier}-parameters", parameters),
        utilization=EMPTY_BLOCK,
        operations=operations,
    )
    resource = build_resource(cluster, definition, bundle, None)
    assert resource is not None
    bundle.children.append(resource)
    return resource


def _container_parameters(
    bundle: Resource, definition: BundleDefinition, replica: BundleReplica, addresses: list[str], *, as_run: bool
) -> list[tuple[str, str]]:
    """Return the parameters for a bundle replica's container agent.

    In a live Pacekeeper cluster (`as_run`), the host's executor runs the bundled primitive, so the container needs no
    authentication key or control port.
    """
    name = f"{bundle.id}-{replica.offset}"
    has_child = replica.child is not None
    mounts = list(definition.storage)
    ports = list(definition.ports)
    logs = StorageMapping(_LOG_ROOT, "/var/log", None, True)
    if has_child and as_run:
        mounts += [] if any(each.target == logs.target for each in mounts) else [logs]
    elif has_child:
        mounts += [StorageMapping(_AUTHKEY, _AUTHKEY, None, False), logs]
        port = definition.control_port or _REMOTE_PORT
        ports.append(PortMapping(port, port))
    options: list[str] = []
    if definition.runtime == "docker":
        options.append(" --restart=no")
    if definition.first_address is not None:
        options.append(f" -h {name}")
    options.append(" -e PCMK_stderr=1")
    if definition.network is not None:
        options.append(f" --net={definition.network}")
    options.append(f" -e PCMK_remote_port={definition.control_port or _REMOTE_PORT}")
    command = definition.run_command or (_REMOTE_COMMAND if has_child else None)
    if has_child and as_run:
        options.append(mount_options(f"{bundle.id}-{definition.runtime}-{replica.offset}"))
        if not definition.run_command:
            options.append(" --init")
            command = CONTAINER_INIT
    made: list[str] = []
    for mount in mounts:
        source = f"{mount.source}/{name}" if mount.per_replica else mount.source
        if mount.per_replica:
            made.append(source)
        suffix = f":{mount.options}" if mount.options is not None else ""
        options.append(f" -v {source}:{mount.target}{suffix}")
    for port_mapping in ports:
        if replica.address is not None:
            options.append(f" -p {replica.address}:{port_mapping.source}:{port_mapping.target}")
        elif definition.network != "host":
            options.append(f" -p {port_mapping.source}:{port_mapping.target}")
    host_options = f"{definition.options} " if definition.options is not None else ""
    if definition.add_host:
        host_options += "".join(
            f" --add-host={bundle.id}-{offset}:{address}" for offset, address in enumerate(addresses)
        )
    options.append(f" {host_options}")
    parameters = [
        ("image", definition.image),
        ("allow_pull", "true"),
        ("force_kill", "false"),
        ("reuse", "false"),
        ("run_opts", "".join(options)),
        ("mount_points", ",".join(made)),
    ]
    parameters.append(("monitor_cmd", "/bin/true"))
    if command is not None:
        parameters.append(("run_cmd", command))
    return parameters


def _build_connection(
    cluster: Cluster, bundle: Resource, definition: BundleDefinition, replica: BundleReplica, child: Resource
) -> None:
    name = f"{bundle.id}-{replica.offset}"
    identifier = name
    if name in cluster.by_id:
        identifier = f"pcmk-internal-{child.id}-remote-{replica.offset}"
    node = _bundle_node(cluster, identifier)
    connection = _build_primitive(
        cluster,
        bundle,
        identifier,
        "remote",
        "pacemaker",
        [
            ("addr", replica.address or _HOST_OF_CONTAINER),
            ("port", definition.control_port or _REMOTE_PORT),
        ],
        (connection_operation(identifier, "monitor", "30s", "30s"),),
        _block(f"{identifier}-meta", [("internal", "true"), ("container", replica.container.id)]),
    )
    replica.connection = connection
    replica.node = node
    scores = connection.placement.allowed.scores
    for other in cluster.nodes:
        if other.is_remote_kind and scores[other.index] != ABSENT:
            set_score(cluster, connection, other.index, MINUS_INFINITY, "remote", other.name)
    _confine(cluster, child, node, _INSIDE_SCORE, replace=True)
    clone = child.parent
    assert clone is not None
    _confine(cluster, clone, node, MINUS_INFINITY, replace=False)
    if replica.address is not None:
        child.meta["external-ip"] = replica.address


def _confine(cluster: Cluster, resource: Resource, node: Node, score: int, *, replace: bool) -> None:
    table = resource.placement.allowed
    if replace:
        table.scores = [ABSENT] * len(table.scores)
    set_score(cluster, resource, node.index, score, "bundle", node.name)
    table.modes[node.index] = PROBE_EXCLUSIVE


def _bundle_node(cluster: Cluster, name: str) -> Node:
    """Find or create a replica's guest node, and ban all other resources from it."""
    node = cluster.node_by_id.get(name.lower())
    if node is None:
        node = add_node(cluster, name, name, "remote", MINUS_INFINITY)
    node.score = MINUS_INFINITY
    node.mode = PROBE_NEVER
    node.kind = node.attributes["#kind"] = "container"
    for resource in cluster.resources:
        _keep_off(cluster, resource, node)
    return node


def _keep_off(cluster: Cluster, resource: Resource, node: Node) -> None:
    if resource.placement.allowed.scores[node.index] != ABSENT:
        set_score(cluster, resource, node.index, MINUS_INFINITY, "bundle", node.name)
        resource.placement.allowed.modes[node.index] = PROBE_NEVER
    for child in resource.children:
        _keep_off(cluster, child, node)
