"""Reconstructs past cluster states from saved scheduler inputs."""

from __future__ import annotations

from cib.disk.archived_versions import HEAD_BYTES
from cib.document import Document
from cib.errors import CibError
from ipc.tool_error import Failure
from manage.common.compression import plain_name
from manage.frontend.cib_source import LoadedCib
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.history.cache import FileCache, stamp
from manage.frontend.history.node_history_files import NodeArchive
from manage.state.history.cib_versions import read_document
from manage.state.history.log_file_handle import StoredFile
from manage.state.history.scheduler_inputs import execution_time

READ_ONLY = "past states are read-only"
PLANS_MAX = 4
"""The maximum number of actions in a timeline entry. The transition's page lists all of them."""


def snapshot_of(archive: NodeArchive, file: StoredFile, memory: FileCache) -> Snapshot:
    """Return the cluster snapshot for a saved scheduler input. Raises Failure."""
    return memory.large(("picture", stamp(archive.node, file)), lambda: _load_snapshot(archive, file))


def _load_snapshot(archive: NodeArchive, file: StoredFile) -> Snapshot:
    data = read_document(file)
    try:
        document = Document.from_bytes(data, file.name)
    except CibError as error:
        raise Failure(error.rc, f"{file.name}: {error.text}", error.details) from None
    at = execution_time(data[:HEAD_BYTES])
    return Snapshot(
        LoadedCib(
            document, f"{archive.node}:{plain_name(file.name)}", int(file.changed_at) if at is None else at,
            archive.zone,
            archive.masked, read_only=READ_ONLY,
        ),
        archive.assessment,
    )  # fmt: skip


def plan_summary(archive: NodeArchive, file: StoredFile, memory: FileCache) -> str:
    """Summarise the planned actions of a scheduler input, or return "" if it cannot be read."""

    def find_out() -> str:
        try:
            plans = _load_snapshot(archive, file).plans
        except Failure:
            return ""
        more = len(plans) - PLANS_MAX
        text = ", ".join(plans[:PLANS_MAX]) + (f" and {more} more" if more > 0 else "")
        return f"Planned: {text}" if text else "No actions planned"

    return memory.get(("plans", stamp(archive.node, file)), find_out)
