"""Imports haresources into a cluster that has never been configured, and again after the file was edited.

A node that starts with an edited file publishes the file's digest as a transient attribute. The DC imports the file
once all nodes have published the same digest. The failure of one node therefore never applies an edit.
"""

import asyncio
from collections.abc import Callable

from msgspec.structs import replace

from cib.configuration import cluster_options, known_node_id, voters
from cib.document import Document
from cib.errors import CibError
from cib.typed_views.transient_node_attributes import transient_values
from crmd.classic_import.haresources import read_haresources
from crmd.classic_import.import_plan import ImportPlan
from crmd.classic_import.import_record import address_labels, file_digest, import_record, is_as_imported, replacement
from crmd.classic_import.input_files import HaCfUnusable, has_lines, read_ha_cf_in_subprocess, read_plan
from crmd.classic_import.to_cib import MARK, ImportRefused, requests
from crmd.messages import ApplyCib, CibApplied, ClientReply, ClusterState, Failed, UpdateAttribute
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note

IMPORT_CLIENT = 0
"""The internal client number of the import. Real connections are numbered from 1."""
MAX_ATTEMPTS = 5
"""The import gives up after this many rejected writes."""
EDITED = "haresources-edited"
"""The transient attribute of a node that has started with an edited file."""
_IMPORT_REQUEST = 1
_ATTRIBUTE_REQUEST = 2


def is_untouched(document: Document) -> bool:
    """Return whether the CIB has neither resources nor the marker of an earlier import."""
    section = document.section("resources")
    has_resources = section is not None and next(section.iterdescendants("primitive"), None) is not None
    return not has_resources and MARK not in cluster_options(document).values


def _published(document: Document, node: str) -> str | None:
    return transient_values(document, known_node_id(document, node) or "").get(EDITED)


class HaresourcesImporter:
    """Decides when to import haresources into the CIB, and submits the import as an ordinary client request."""

    def __init__(
        self,
        directories: NodeDirectories,
        node: str,
        nodes: tuple[str, ...],
        ask: Callable[[ApplyCib | UpdateAttribute], None],
        note: Callable[[Note], None],
    ) -> None:
        """Create the haresources importer for the local `node`. `nodes` lists the nodes that have a quorum vote."""
        self._config = directories.config
        self._node = node
        self._nodes = nodes
        self._ask = ask
        self._note = note
        self._digest = file_digest(read_haresources(self._config / "haresources").lines)
        """The digest of the file with which this node has started."""
        self._is_edit_importable = bool(self._digest)
        """Once False, this stays False, so that a later undo of a CIB change cannot trigger an import."""
        self._checked_version = (-1, -1)
        self._is_publishing = False
        self._has_checked_untouched = False
        self._over = False
        self._attempts = 0

    def is_due(self, state: ClusterState, document: Document) -> bool:
        """Publish an edit, and return whether the caller should now call `run` to import haresources.

        The result is True only once, and only on the DC of a quorate cluster.
        """
        if self._digest and state.dc:
            self._publish_edit(state, document)
        if self._over or not state.quorate or state.dc != state.node:
            return False
        is_first = not self._has_checked_untouched and is_untouched(document)
        self._has_checked_untouched = True
        self._over = is_first or self._all_have_edit(state, document)
        return self._over

    def _publish_edit(self, state: ClusterState, document: Document) -> None:
        if self._is_edit_importable and self._checked_version != state.cib_version[:2]:
            self._checked_version = state.cib_version[:2]
            self._is_edit_importable = import_record(document).file != self._digest and is_as_imported(document)
        wanted = self._digest if self._is_edit_importable else None
        if not self._is_publishing and self._attempts < MAX_ATTEMPTS and _published(document, self._node) != wanted:
            self._is_publishing = True
            self._ask(UpdateAttribute(_ATTRIBUTE_REQUEST, self._node, EDITED, wanted, "reboot"))

    def _all_have_edit(self, state: ClusterState, document: Document) -> bool:
        return (
            self._is_edit_importable
            and all(each in state.members and _published(document, each) == self._digest for each in voters(document))
            and not cluster_options(document).maintenance_mode
        )

    async def run(self, now: Callable[[], tuple[ClusterState, Document]]) -> None:
        """Read ha.cf and haresources in a thread, and import them into the CIB if that is still due.

        The first import bypasses the quorum check. A node that started alone may be allowed to run resources, and would
        have none to run if the write were rejected.
        """
        _, document = now()
        nodes = self._nodes if is_untouched(document) else voters(document)
        try:
            plan = await asyncio.to_thread(self._read, nodes, address_labels(document))
            state, document = now()
            if plan is None or not (is_untouched(document) or plan.source == self._digest):
                return  # The file was emptied, or edited again since this node started.
            self._allow_attempt()
            if not self.is_due(state, document):
                return
            is_first = is_untouched(document)
            changes = requests(plan) if is_first else replacement(document, plan)
        except (HaCfUnusable, ImportRefused, CibError) as error:
            for problem in str(error).splitlines():
                self._note(Note("error", "import.refused", problem))
            return
        for warning in plan.warnings:
            self._note(Note("warning", "import.warning", warning))
        self._ask(ApplyCib(_IMPORT_REQUEST, changes, force=is_first))

    def _allow_attempt(self) -> None:
        self._over = False
        self._has_checked_untouched = False

    def _read(self, nodes: tuple[str, ...], labels: dict[str, str]) -> ImportPlan | None:
        if not has_lines(self._config, nodes):
            return None
        return read_plan(self._config, replace(read_ha_cf_in_subprocess(self._config, self._node), nodes=nodes), labels)

    def on_reply(self, reply: ClientReply) -> None:
        """Log the result of the import's CIB write, and allow another attempt if it failed."""
        if reply.id == _ATTRIBUTE_REQUEST:
            self._is_publishing = False
            self._attempts += isinstance(reply, Failed)
            return
        match reply:
            case CibApplied():
                text = "haresources was imported into the CIB"
                self._note(Note("notice", "import.done", text, {"epoch": reply.version[1]}))
            case Failed():
                self._attempts += 1
                if self._attempts < MAX_ATTEMPTS:
                    self._allow_attempt()
                text = "haresources could not be imported: " + "; ".join((reply.text, *reply.details))
                self._note(Note("error", "import.failed", text, {"rc": reply.rc}))
            case _:
                raise AssertionError(f"unexpected reply to a CIB write: {reply}")
