"""Parse a CIB into a `ClusterState`, and update the state incrementally from patches.

Only this module and `pengine.document` read the scheduler's XML input. Elements of old schema versions are converted
here, so later stages handle only the current form.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import UTC, tzinfo
from typing import TYPE_CHECKING

from cib.catalogue.quorum_default import halts_before_takeover
from cib.document import Document
from cib.patches.apply import apply_patch
from cib.patches.patch import Patch
from cib.tree.schema_versions import is_legacy_schema
from cib.tree.xml import Element as ChangeableElement
from cib.values.version import CibVersion, ConfigurationVersion
from cib.values.xml_element_interface import Element
from ipc.lazy_import import on_demand
from pengine.document.cluster_state import EMPTY_BLOCK, ClusterState, NameValueBlock, NodeDefinition, Source
from pengine.document.constraints import ConstraintReader, Constraints, ping_bans
from pengine.document.id_references import References
from pengine.document.nodes import NodeReader
from pengine.document.nvset_parser import SetReader, attributes_of
from pengine.document.parse_cache import ElementChanges, cached_reader
from pengine.document.resources import ResourceReader, ResourceSection
from pengine.document.status import StatusSectionReader, combined_advice

if TYPE_CHECKING:
    from cib.upgrade import in_memory_upgrade
else:
    in_memory_upgrade = on_demand("cib.upgrade.in_memory_upgrade")

Tags = dict[str, tuple[str, ...]]


def unpack(document: Document, zone: tzinfo = UTC, *, as_run: bool = False) -> ClusterState:
    """Parse a CIB document into a `ClusterState`. The caller must not modify the document afterwards.

    Dates without a UTC offset are interpreted in `zone`. If `as_run` is true, the state is scheduled as in a live
    Pacekeeper cluster, instead of reproducing Pacemaker's results.
    """
    return LiveDocument(document, zone, as_run=as_run).state()


def unpack_element(root: Element, zone: tzinfo = UTC, *, as_run: bool = False) -> ClusterState:
    """Parse a `cib` element that already has the current schema. The resulting state cannot be patched."""
    return DocumentReader(root, zone, None, as_run=as_run).state()


def unpack_once(
    root: ChangeableElement, zone: tzinfo = UTC, *, as_run: bool = False, status_of: ClusterState | None = None
) -> ClusterState:
    """Like `unpack`, but faster, because the resulting state cannot be patched.

    With `status_of`, only the configuration is parsed, and the status is shared with that state.
    """
    configured, told = _in_current_schema(root)
    return DocumentReader(root, zone, None, configured, as_run=as_run).state(None, told, status_of)


class LiveDocument(Source):
    """Keeps a CIB document and its parsed state up to date as patches arrive. Only changed elements are parsed again.

    If the document uses an old schema, patches are applied to the original, but an upgraded copy of the configuration
    is parsed. Each configuration change then requires a new copy and a full parse.
    """

    def __init__(self, document: Document, zone: tzinfo = UTC, *, as_run: bool = False) -> None:
        """Start tracking a CIB document, which the caller must not modify afterwards.

        Raise `SchemaError` if it is unusable.
        """
        self._document = document
        self._zone = zone
        self._as_run = as_run
        self._patched = False
        self._digest = ""
        self._digest_of: ConfigurationVersion | None = None
        self._reset_reader(*_in_current_schema(document.root))

    def _reset_reader(self, configured: Element, told: tuple[str, ...]) -> None:
        """Replace the CIB parser with a new one, discarding all cached results."""
        root = self._document.root
        self.changes = ElementChanges()
        self._claim = root.get("validate-with", "")
        self._seen_at = 0
        """The change counter at which the need for a schema conversion was last checked."""
        self._is_copy = configured is not root
        self._reader = DocumentReader(root, self._zone, self.changes, configured, as_run=self._as_run)
        self._conversion_warnings = told

    @property
    def document(self) -> Document:
        """The document as stored, without schema conversion. Callers must not modify it."""
        return self._document

    def update(self, patch: Patch) -> None:
        """Apply a patch to the CIB. On failure, raise `PatchError` or `OldDataError` and leave the document unchanged.

        The patch's digest is not verified, because hashing the whole CIB, including the status, would be too slow. To
        detect divergence, compare `configuration_digest` with the sender's value.
        """
        document = self._document
        mark = document.mark()
        apply_patch(document, patch, with_digest=False)
        self.changes.record(document.root, document.entries_since(mark))
        document.clear_journal()

    def state(self) -> ClusterState:
        """Return the current state, in which unchanged values are the same objects as in the previous state.

        Raise `SchemaError` if the configuration has become unusable.
        """
        self._refresh_conversion()
        return self._reader.state(self, self._conversion_warnings)

    def _refresh_conversion(self) -> None:
        """If the configuration has changed, convert it to the current schema again, and discard any outdated parse
        results.
        """
        root = self._document.root
        claim = root.get("validate-with", "")
        if claim == self._claim and not self._configuration_changed_since(self._seen_at):
            return
        configured, told = _in_current_schema(root)
        if self._is_copy or configured is not root:
            self._patched = self.configuration_changed
            last = self._reader.last
            self.changes.close()
            self._reset_reader(configured, told)
            self._reader.last = last
        self._claim, self._seen_at = claim, self.changes.now

    def apply(self, *patches: Patch) -> ClusterState:
        """Apply patches and return the new state. See `ClusterState.apply`."""
        for patch in patches:
            self.update(patch)
        return self.state()

    def close(self) -> None:
        """Release the document and its state by breaking the reference cycles between them.

        Otherwise they would stay in memory until a full garbage collection, alongside the next large CIB that the
        worker loads.
        """
        self._reader.last = None
        self.changes.close()

    @property
    def version(self) -> CibVersion:
        return self._document.version

    @property
    def configuration_changed(self) -> bool:
        """Whether a patch has changed the configuration."""
        return self._patched or self._configuration_changed_since(0)

    def _configuration_changed_since(self, time: int) -> bool:
        configuration = self._document.section("configuration")
        return self.changes.replaced > time or (
            configuration is not None and self.changes.changed_at(configuration) > time
        )

    def configuration_digest(self) -> str:
        """Return the digest of the configuration section, cached per configuration version."""
        version = self._document.version.configuration
        if version != self._digest_of:
            self._digest, self._digest_of = self._document.configuration_digest(), version
        return self._digest


def _in_current_schema(root: ChangeableElement) -> tuple[Element, tuple[str, ...]]:
    """Return the CIB converted to the current schema if necessary, and warnings about dropped settings."""
    if not is_legacy_schema(root.get("validate-with", "")):
        return root, ()
    form = in_memory_upgrade.upgrade_in_memory(root)
    told = [report.at(0).sentence() for report in form.changes]
    if told:
        told.append("run 'crm configure upgrade' to remove the obsolete settings from the stored configuration")
    return form.root, tuple(told)


class DocumentReader:
    """Builds a `ClusterState` from the sections of a CIB.

    If the reader is given a change tracker (`changes`), it caches parsed elements until they change. See
    `pengine.document.parse_cache`.
    """

    def __init__(
        self,
        root: Element,
        zone: tzinfo,
        changes: ElementChanges | None,
        configured: Element | None = None,
        *,
        as_run: bool = False,
    ) -> None:
        """Create a parser for the `cib` element `root`.

        `configured` is an optional copy of the CIB, converted to the current schema, from which the configuration is
        read instead. That copy must not be modified afterwards.
        """
        self._as_run = as_run
        self._root = root
        self._configured = root if configured is None else configured
        self._zone = zone
        sets = SetReader(References(self._sections(), changes), zone)
        self._sets = sets
        self._options: Callable[[Element], NameValueBlock] = cached_reader(changes, self._read_options)
        self._defaults: Callable[[Element], NameValueBlock] = cached_reader(changes, self._read_defaults)
        self._tags: Callable[[Element], Tags] = cached_reader(changes, _read_tags)
        self._halts_first: Callable[[Element], bool] = cached_reader(changes, halts_before_takeover)
        self._nodes = NodeReader(changes, sets)
        self._resources = ResourceReader(changes, sets, as_run)
        self._constraints = ConstraintReader(changes, sets)
        self._status = StatusSectionReader(changes, sets)
        self.last: ClusterState | None = None
        """The previously returned state, whose unchanged sections the next state reuses."""

    def _sections(self) -> Iterable[Element]:
        if self._configured is self._root:
            return self._root
        parts = (self._configured.find("configuration"), self._root.find("status"))
        return [part for part in parts if part is not None]

    def state(
        self, source: LiveDocument | None = None, told: tuple[str, ...] = (), status_of: ClusterState | None = None
    ) -> ClusterState:
        """Return the document's current state. `told` holds the warnings from the schema conversion.

        With `status_of`, the status of that state replaces the document's status.
        """
        configuration = self._configured.find("configuration")
        status = self._root.find("status")
        nodes = self._nodes.nodes(_section(configuration, "nodes"))
        section = _section(configuration, "resources")
        resources = self._resources.resources(section)
        defaults = _section(configuration, "rsc_defaults")
        node_status = self._status.node_status(status) if status_of is None else status_of.node_status
        state = ClusterState(
            source=source,
            attributes=attributes_of(self._root),
            options=_block(self._options, _section(configuration, "crm_config")),
            nodes=nodes,
            resources=resources.definitions,
            constraints=_with_bans(self._constraints.constraints(_section(configuration, "constraints")), nodes),
            tags=self._all_tags(resources, _section(configuration, "tags")),
            resource_defaults=_block(self._defaults, defaults),
            operation_defaults=_block(self._defaults, _section(configuration, "op_defaults")),
            tickets=self._status.tickets(status) if status_of is None else status_of.tickets,
            node_status=node_status,
            zone=self._zone,
            any_unfencing=self._resources.any_unfencing(section, defaults),
            halts_before_takeover=self._as_run and configuration is not None and self._halts_first(configuration),
            told=told,
            as_run=self._as_run,
            advice=combined_advice(node_status) if status_of is None else status_of.advice,
        )
        if source is not None:
            _reuse_unchanged_sections(state, self.last)
            self.last = state
        return state

    def _read_options(self, section: Element) -> NameValueBlock:
        return self._sets.block(section, "cluster_property_set", True)

    def _read_defaults(self, section: Element) -> NameValueBlock:
        return self._sets.block(section, "meta_attributes")

    def _all_tags(self, resources: ResourceSection, section: Element | None) -> Tags:
        return {**resources.derived, **(self._tags(section) if section is not None else {})}


def _reuse_unchanged_sections(state: ClusterState, last: ClusterState | None) -> None:
    """Reuse the previous state's objects for unchanged sections, so that they can be compared by identity."""
    if last is None:
        return
    if state.attributes == last.attributes:
        state.attributes = last.attributes
    if state.constraints == last.constraints:
        state.constraints = last.constraints
    if state.tags == last.tags:
        state.tags = last.tags
    if state.tickets == last.tickets:
        state.tickets = last.tickets
    if state.advice == last.advice:
        state.advice = last.advice
    if state.node_status == last.node_status:
        state.node_status = last.node_status


def _section(parent: Element | None, tag: str) -> Element | None:
    return parent.find(tag) if parent is not None else None


def _block(read: Callable[[Element], NameValueBlock], section: Element | None) -> NameValueBlock:
    return read(section) if section is not None else EMPTY_BLOCK


def _with_bans(constraints: Constraints, nodes: tuple[NodeDefinition, ...]) -> Constraints:
    bans = ping_bans(nodes)
    return (*constraints, *bans) if bans else constraints


def _read_tags(section: Element) -> Tags:
    return {
        tag.get("id") or "": tuple(ref.get("id") or "" for ref in tag if ref.tag == "obj_ref")
        for tag in section
        if tag.tag == "tag"
    }
