"""Imports haresources once, on the first DC of a cluster that has never been configured."""

import asyncio
from collections.abc import Callable

from msgspec.structs import replace

from cib.configuration import cluster_options
from cib.document import Document
from crmd.classic_import.import_plan import ImportPlan
from crmd.classic_import.input_files import HaCfUnusable, has_lines, read_ha_cf_in_subprocess, read_plan
from crmd.classic_import.to_cib import MARK, ImportRefused, requests
from crmd.messages import ApplyCib, CibApplied, ClientReply, ClusterState, Failed
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note

IMPORT_CLIENT = 0
"""The internal client number of the import. Real connections are numbered from 1."""
MAX_ATTEMPTS = 5
"""The import gives up after this many rejected writes."""


def is_untouched(document: Document) -> bool:
    """Return whether the CIB has neither resources nor the marker of an earlier import."""
    section = document.section("resources")
    has_resources = section is not None and next(section.iterdescendants("primitive"), None) is not None
    return not has_resources and MARK not in cluster_options(document).values


class FirstImport:
    """Decides when to import haresources into the CIB, and submits the import as an ordinary client request."""

    def __init__(
        self,
        directories: NodeDirectories,
        node: str,
        nodes: tuple[str, ...],
        ask: Callable[[ApplyCib], None],
        note: Callable[[Note], None],
    ) -> None:
        """Create the haresources importer for the local `node`. `nodes` lists the nodes that have a quorum vote."""
        self._config = directories.config
        self._node = node
        self._nodes = nodes
        self._ask = ask
        self._note = note
        self._over = False
        self._attempts = 0

    def is_due(self, state: ClusterState, document: Document) -> bool:
        """Return whether the caller should now call `run` to import haresources.

        The result is True only once, when this node is the DC of a quorate but unconfigured cluster.
        """
        if self._over or not state.quorate or state.dc != state.node:
            return False
        self._over = True
        return is_untouched(document)

    async def run(self, now: Callable[[], tuple[ClusterState, Document]]) -> None:
        """Read ha.cf and haresources in a thread, and import them into the CIB if it is still unconfigured.

        The CIB write bypasses the quorum check. A node that started alone may be allowed to run resources, and would
        have none to run if the write were rejected.
        """
        try:
            plan = await asyncio.to_thread(self._read)
        except (HaCfUnusable, ImportRefused) as error:
            for problem in str(error).splitlines():
                self._note(Note("error", "import.refused", problem))
            return
        self._over = False
        if plan is None or not self.is_due(*now()):
            return
        for warning in plan.warnings:
            self._note(Note("warning", "import.warning", warning))
        self._ask(ApplyCib(1, requests(plan), force=True))

    def _read(self) -> ImportPlan | None:
        if not has_lines(self._config, self._nodes):
            return None
        return read_plan(self._config, replace(read_ha_cf_in_subprocess(self._config, self._node), nodes=self._nodes))

    def on_reply(self, reply: ClientReply) -> None:
        """Log the result of the import's CIB write, and allow another attempt if it failed."""
        match reply:
            case CibApplied():
                text = "haresources was imported into the CIB; make further changes with 'crm configure'"
                self._note(Note("notice", "import.done", text, {"epoch": reply.version[1]}))
            case Failed():
                self._attempts += 1
                self._over = self._attempts >= MAX_ATTEMPTS
                text = f"haresources could not be imported: {reply.text}"
                self._note(Note("error", "import.failed", text, {"rc": reply.rc}))
            case _:
                raise AssertionError(f"unexpected reply to a CIB write: {reply}")
