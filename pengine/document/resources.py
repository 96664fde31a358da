"""Parse the CIB's resources section and expand resource templates."""

from __future__ import annotations

from collections.abc import Callable, Iterable

import msgspec

from cib.catalogue.supported_resource_classes import why_not_run
from cib.values.scalars import bounded_integer, interval_ms_or, is_false
from cib.values.xml_element_interface import Element
from ipc.agent_classes import REMOVED
from pengine.document.cluster_state import (
    BundleDefinition,
    NameValueBlock,
    OperationDefinition,
    PortMapping,
    ResourceDefinition,
    StorageMapping,
)
from pengine.document.nvset_parser import SetReader, attributes_of
from pengine.document.parse_cache import ElementChanges, cached_reader

_RESOURCE_TAGS = frozenset({"primitive", "group", "clone", "master", "bundle"})
_SAME_ROLE = {None: "Started", "Slave": "Started", "Unpromoted": "Started", "Master": "Promoted"}

Derived = tuple[tuple[str, str], ...]
"""Pairs of a template id and the id of a resource that uses the template, in document order."""
Templates = dict[str, Element]


class ResourceSection(msgspec.Struct):
    """The parsed resources section."""

    definitions: tuple[ResourceDefinition, ...]
    derived: dict[str, tuple[str, ...]]
    """For each template in use, the ids of the resources that use it, in document order."""


class ResourceReader:
    """Parses the resources section, caching each resource separately."""

    __slots__ = (
        "_as_run",
        "_changes",
        "_resources",
        "_section",
        "_sections",
        "_sets",
        "_templates",
        "_unfencing",
        "_unfencing_at",
    )

    def __init__(self, changes: ElementChanges | None, sets: SetReader, as_run: bool) -> None:
        """Create a parser for the CIB's resources section.

        `as_run` selects the behaviour of a live Pacekeeper cluster where it differs from Pacemaker's (see
        `ClusterState.as_run`).
        """
        self._as_run = as_run
        self._changes = changes
        self._sets = sets
        self._section: Element | None = None
        self._templates: Templates = {}
        self._resources: Callable[[Element], tuple[ResourceDefinition | None, Derived]] = cached_reader(
            changes, self._read_resource
        )
        self._sections: Callable[[Element], ResourceSection] = cached_reader(changes, self._read_section)
        self._unfencing: Callable[[Element], bool] = cached_reader(changes, self._unfencing_in)
        self._unfencing_at: Callable[[Element], bool] = cached_reader(changes, _mentions_unfencing)

    def resources(self, section: Element | None) -> ResourceSection:
        """Parse the resources section. A missing section counts as empty."""
        return self._sections(section) if section is not None else ResourceSection((), {})

    def any_unfencing(self, section: Element | None, defaults: Element | None) -> bool:
        """Return whether any resource or resource default requires or provides unfencing."""
        return any(self._unfencing(parent) for parent in (section, defaults) if parent is not None)

    def _unfencing_in(self, section: Element) -> bool:
        return any(self._unfencing_at(element) for element in section)

    def _read_section(self, section: Element) -> ResourceSection:
        self._section = section
        self._templates = {child.get("id") or "": child for child in section if child.tag == "template"}
        definitions: list[ResourceDefinition] = []
        derived: dict[str, list[str]] = {}
        for element in section:
            if element.tag not in _RESOURCE_TAGS:
                continue
            definition, made_of = self._resources(element)
            if definition is not None:
                definitions.append(definition)
            for template, identifier in made_of:
                derived.setdefault(template, []).append(identifier)
        return ResourceSection(tuple(definitions), {name: tuple(made) for name, made in derived.items()})

    def _read_resource(self, element: Element) -> tuple[ResourceDefinition | None, Derived]:
        derived: list[tuple[str, str]] = []
        template = self._template_of(element, derived)
        children = [*template, *element] if template is not None else list(element)
        attributes = attributes_of(element)
        if template is not None:
            attributes = {**attributes_of(template), **attributes}
        standard = attributes.get("class") or ""
        if standard in REMOVED and not self._as_run:
            return None, tuple(derived)
        inside: list[ResourceDefinition] = []
        for item in element:
            if item.tag in _RESOURCE_TAGS:
                definition, made_of = self._resources(item)
                derived.extend(made_of)
                if definition is not None:
                    inside.append(definition)
        definition = ResourceDefinition(
            tag="clone" if element.tag == "master" else str(element.tag),
            id=attributes.get("id") or "",
            standard=standard,
            provider=attributes.get("provider"),
            type=attributes.get("type") or "",
            attributes=attributes,
            meta=self._child_block(children, "meta_attributes"),
            parameters=self._child_block(children, "instance_attributes"),
            utilization=self._child_block(children, "utilization"),
            operations=self._operations(template, element),
            children=tuple(inside),
            bundle=unpack_bundle(element) if element.tag == "bundle" else None,
            promotable_element=element.tag == "master",
            guest=_guest(element) if element.tag == "primitive" else None,
            not_run=why_not_run(standard) if self._as_run else "",
        )
        return definition, tuple(derived)

    def _template_of(self, element: Element, derived: list[tuple[str, str]]) -> Element | None:
        name = element.get("template")
        if name is None:
            return None
        derived.append((name, element.get("id") or ""))
        template = self._templates.get(name)
        if self._changes is not None:
            assert self._section is not None
            self._changes.listings[self._section] = None
            if template is not None:
                self._changes.contents[template] = None
        return template

    def _child_block(self, children: list[Element], tag: str) -> NameValueBlock:
        return self._sets.block_of([child for child in children if child.tag == tag])

    def _operations(self, template: Element | None, element: Element) -> tuple[OperationDefinition, ...]:
        own = [op for container in element if container.tag == "operations" for op in self._ops(container)]
        if template is None:
            return tuple([self._operation(op) for op in own])
        inherited = [op for container in template if container.tag == "operations" for op in self._ops(container)]
        taken = {_operation_key(op) for op in own}
        own.extend(op for op in inherited if _operation_key(op) not in taken)
        return tuple([self._operation(op) for op in own])

    def _ops(self, container: Element) -> Iterable[Element]:
        return [self._sets.resolve(op) for op in self._sets.resolve(container) if op.tag == "op"]

    def _operation(self, element: Element) -> OperationDefinition:
        attributes = attributes_of(element)
        identifier = attributes.pop("id", "")
        return OperationDefinition(
            id=identifier,
            name=attributes.get("name") or "",
            interval_ms=interval_ms_or(attributes.get("interval")),
            enabled=not is_false(attributes.get("enabled")),
            attributes=attributes,
            meta=self._sets.block(element, "meta_attributes"),
            parameters=self._sets.block(element, "instance_attributes"),
        )


def _operation_key(op: Element) -> tuple[str | None, str]:
    role = op.get("role")
    return op.get("name"), _SAME_ROLE.get(role, role or "Started")


def _mentions_unfencing(element: Element) -> bool:
    return any(
        pair.get("value") == "unfencing" and pair.get("name") in ("provides", "requires")
        for pair in element.iter("nvpair")
    )


def _guest(element: Element) -> dict[str, str] | None:
    """Return a primitive's own meta attributes if they define a guest node, otherwise None.

    As in Pacemaker 2.1.5, the last value of a name takes precedence, regardless of set scores and rules.
    """
    own = {
        pair.get("name") or "": pair.get("value") or ""
        for block in element.iterchildren("meta_attributes")
        for pair in block.iterchildren("nvpair")
    }
    return own if "remote-node" in own else None


# Bundles


_RUNTIMES = ("docker", "podman")


def unpack_bundle(element: Element) -> BundleDefinition | None:
    """Parse a bundle's container, network and storage settings. Return None if its runtime is not supported."""
    container = next((child for child in element if child.tag in _RUNTIMES), None)
    if container is None:
        return None
    get = container.get
    promoted_text = get("promoted-max") or get("masters")
    promoted_max = bounded_integer(promoted_text, 0) if promoted_text is not None else 0
    replicas_text, per_host_text = get("replicas"), get("replicas-per-host")
    replicas = bounded_integer(replicas_text, 1) if replicas_text is not None else max(promoted_max, 1)
    per_host = bounded_integer(per_host_text, 1) if per_host_text is not None else 1
    network = element.find("network")
    address = network.get("ip-range-start") if network is not None else None
    port = network.get("control-port") if network is not None else None
    if port is not None and address is None:
        per_host = 1
    return BundleDefinition(
        runtime=str(container.tag),
        image=get("image") or "",
        replicas=replicas,
        replicas_per_host=per_host,
        promoted_max=promoted_max,
        network=get("network"),
        options=get("options"),
        run_command=get("run-command"),
        first_address=address,
        control_port=port,
        host_interface=network.get("host-interface") if network is not None else None,
        host_netmask=network.get("host-netmask") if network is not None else None,
        add_host=network is None or not is_false(network.get("add-host")),
        ports=_ports(network),
        storage=_storage(element),
    )


def _ports(network: Element | None) -> tuple[PortMapping, ...]:
    ports: list[PortMapping] = []
    for child in network if network is not None else ():
        if child.tag == "port-mapping":
            source = child.get("port") or child.get("range") or ""
            target = child.get("internal-port") or source
            ports.append(PortMapping(source, target))
    return tuple(ports)


def _storage(element: Element) -> tuple[StorageMapping, ...]:
    mappings: list[StorageMapping] = []
    for section in element:
        if section.tag != "storage":
            continue
        for child in section:
            if child.tag != "storage-mapping":
                continue
            source, root = child.get("source-dir"), child.get("source-dir-root")
            chosen = source if source is not None else root
            target = child.get("target-dir")
            if chosen is not None and target is not None:
                mappings.append(StorageMapping(chosen, target, child.get("options"), source is None))
    return tuple(mappings)
