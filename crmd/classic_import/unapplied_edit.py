"""Reports an edit of this node's haresources that the cluster has not applied, at the start and in health."""

import sys
from collections.abc import Sequence
from pathlib import Path

from cib.configuration import voters
from cib.disk.archived_versions import ARCHIVE
from cib.document import Document
from cib.errors import CibError
from crmd.classic_import.haresources import ResourceLine, read_haresources
from crmd.classic_import.import_record import file_digest, has_groups_of, import_record, is_as_imported
from crmd.classic_import.importer import is_untouched
from crmd.classic_import.input_files import finder_of
from crmd.classic_import.to_cib import ImportRefused, LegacySettings, plan_import
from ipc.files.node_directories import NodeDirectories

_BY_RESTART = (
    "the file has changed since its import. The cluster imports it again when every node has been restarted with the "
    "same file. Maintenance mode postpones the import"
)
_BY_HAND = (
    "the file has changed and has no effect, because {why}. Make the same change with 'crm configure edit'. "
    "'{python} -m crmd --import-preview' prints the file in that syntax. If the file is obsolete, rename it"
)


def unapplied_edit(directories: NodeDirectories) -> str:
    """Return how to apply an edit of haresources, or "" if there is none or the saved CIB cannot be read."""
    path = directories.config / "haresources"
    if not (lines := read_haresources(path).lines):
        return ""
    try:
        document = Document.from_bytes((directories.cib / "cib.xml").read_bytes())
        record = import_record(document)
        is_edited = record.file != file_digest(lines) if record.file else _is_newer_than_cib(path, directories.cib)
    except OSError, CibError:
        return ""
    if not is_edited or is_untouched(document):
        return ""
    if is_as_imported(document):
        return _BY_RESTART
    if _is_configured(lines, document, directories.config):
        return ""
    why = "the resources or constraints in the CIB were changed too"
    return _BY_HAND.format(why=why if record.file else "this version did not import it", python=sys.executable)


def _is_newer_than_cib(path: Path, store: Path) -> bool:
    """Return whether a file was written after the oldest configuration that the node has kept. Raises OSError."""
    versions = [store / "cib.xml", *(each for each in store.iterdir() if ARCHIVE.match(each.name))]
    return path.stat().st_mtime > min(each.stat().st_mtime for each in versions)


def _is_configured(lines: Sequence[ResourceLine], document: Document, config: Path) -> bool:
    try:
        plan = plan_import(lines, LegacySettings(config, voters(document), "on"), finder_of(config))
    except ImportRefused:
        return False
    return has_groups_of(document, plan)
