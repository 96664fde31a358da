"""Mirrors the stored CIB in Pacemaker's directory, for `pcs config`, crmsh's report and backup tools.

`cib.xml` is a copy, because an archive would store only a symbolic link. The `cib-N.raw` files are links into the
store. As with Pacemaker, an administrator can replace `cib.xml` on a stopped node and remove `cib.xml.sig`, and the
next start imports it. A crash never removes the signature, so an outdated copy is never mistaken for a restore.

The directory is closed to hacluster while it holds the copy, so that only root can restore a configuration. hacluster
owns the parent directory, so links are never followed and existing files are never opened for writing. Pacemaker's
original files are kept in `cib.distrib` next to it.
"""

from __future__ import annotations

import os
import re
import stat
from contextlib import AbstractContextManager, suppress
from pathlib import Path

from cib.disk.archived_versions import ARCHIVE
from cib.disk.startup_recovery import file_errors
from cib.document import Document
from cib.errors import CibError
from cib.operations import Validator
from cib.store import DOCUMENT, Store
from crmd.corosync_conf import PLACED
from ipc.files.atomic_write import replace_file
from ipc.files.descriptors import closing_descriptor
from ipc.log.record import Note
from ipc.size_limits import limits_of

DIRECTORY = Path("/var/lib/pacemaker/cib")
SIGNATURE = f"{DOCUMENT}.sig"
REFUSED = f"{DOCUMENT}.refused"
_ASIDE, _MOVING = "cib.distrib", "cib.distrib.moving"
"""The backup directory, and its name during a move. The CIB files are Pacekeeper's only while the first exists."""
_OF_A_CIB = re.compile(r"cib(?:\.xml|-\d+\.raw)(?:\.sig)?|cib\.last")
_SIGNED = b"cib.xml is Pacekeeper's copy. Without this file, the node's next start takes it as its configuration.\n"


def take_over(root: Path) -> bool:
    """Move Pacemaker's own CIB files to a backup directory, so that Pacekeeper can put a copy of its CIB in their
    place. Return whether any were moved.

    Raise `OSError` on failure. If this function or `restore_originals` is interrupted, it is safe to call it again.
    """
    directory = root / DIRECTORY.relative_to("/")
    aside, moving = directory.with_name(_ASIDE), directory.with_name(_MOVING)
    if not (root / PLACED.relative_to("/")).exists() or not directory.is_dir() or aside.exists():
        return False
    if directory.is_symlink():  # Either a custom setup or a symlink attack by hacluster.
        return False
    moving.mkdir(mode=0o700, exist_ok=True)
    with _opened(directory) as there:
        _restrict_to_root(there)
    _move(directory, moving)
    moving.rename(aside)
    return True


def restore_originals(root: Path) -> None:
    """Remove Pacekeeper's copy of the CIB from Pacemaker's directory and restore the original files, or raise
    `OSError`.
    """
    directory = root / DIRECTORY.relative_to("/")
    aside, moving = directory.with_name(_ASIDE), directory.with_name(_MOVING)
    if not directory.is_dir():  # its package was purged
        return
    if aside.exists():
        with _opened(directory) as there:
            for name in sorted(filter(_OF_A_CIB.fullmatch, os.listdir(there))):  # the signature after cib.xml
                os.unlink(name, dir_fd=there)
        aside.rename(moving)
    if moving.exists():
        _move(moving, directory)
        with _opened(directory) as there:
            os.fchown(there, directory.parent.stat().st_uid, -1)
            os.fchmod(there, 0o750)
        moving.rmdir()


def update_mirror(root: Path, store: Path) -> None:
    """Copy the current CIB from Pacekeeper's store to Pacemaker's CIB directory, or raise `OSError`."""
    take_over(root)
    if not _is_ours(root) or not (store / DOCUMENT).exists():
        return
    with _opened(root / DIRECTORY.relative_to("/")) as there:
        _restrict_to_root(there)
        names = set(os.listdir(there))
        if SIGNATURE not in names:
            _put(there, SIGNATURE, _SIGNED)
            os.fsync(there)
        _put(there, DOCUMENT, (store / DOCUMENT).read_bytes())
        # Omit the store's newest archive, which is the current version. In Pacemaker, restoring the newest archive
        # undoes the last change.
        numbered = sorted((int(found[1]), found[0]) for found in map(ARCHIVE.match, os.listdir(store)) if found)
        wanted, linked = {name for _, name in numbered[:-1]}, set(filter(ARCHIVE.match, names))
        for name in linked - wanted:
            os.unlink(name, dir_fd=there)
        for name in wanted - linked:
            os.symlink(store / name, name, dir_fd=there)


def open_store(root: Path, directory: Path, validator: Validator, *, was_running: bool = False) -> Store:
    """Open the CIB store, importing any configuration that was restored into Pacemaker's directory.

    Raise the same exceptions as `Store.open`.
    """
    store, source = Store.open(directory, validator, was_running=was_running), str(DIRECTORY / DOCUMENT)
    try:
        document = _restored(root, source, validator)
        if document is None:
            return store
        newest = store.document.version
        if not store.is_new and document.version.configuration <= newest.configuration:
            document.root.set("admin_epoch", str(newest.admin_epoch))
            document.root.set("epoch", str(newest.epoch + 1))
        replace_file(directory / DOCUMENT, document.to_bytes(), 0o600)
    except (CibError, OSError) as error:
        with suppress(OSError), _opened(root / DIRECTORY.relative_to("/")) as there:
            os.rename(DOCUMENT, REFUSED, src_dir_fd=there, dst_dir_fd=there)
        text = (
            f"{source} was replaced while this node was stopped, but cannot be imported and was renamed to "
            f"{REFUSED}: {error}"
        )
        store.notes.append(Note("error", "cib.restored", text))
        return store
    earlier, store = store.take_notes(), Store.open(directory, validator)
    text = f"importing {source}, which was replaced while this node was stopped (for example by 'pcs config restore')"
    store.notes[:0] = [*earlier, Note("warning", "cib.restored", text)]
    return store


def _restored(root: Path, source: str, validator: Validator) -> Document | None:
    """Return the validated CIB that an administrator has restored into Pacemaker's CIB directory, or None if there is
    none.

    Raise `CibError` or `OSError` on failure.
    """
    if not _is_ours(root):
        return None
    with _opened(root / DIRECTORY.relative_to("/")) as there:
        names = os.listdir(there)
        if SIGNATURE in names or DOCUMENT not in names:
            return None
        if not _is_restricted(there):
            raise CibError("other users than root can change its directory")
        with open(os.open(DOCUMENT, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=there), "rb") as file:
            found, bytes_max = os.fstat(file.fileno()), limits_of(os.environ).document
            if not stat.S_ISREG(found.st_mode):
                raise CibError("expected a regular file")
            if found.st_size > bytes_max:
                raise CibError(f"the file has {found.st_size} bytes, but the limit is {bytes_max}")
            content = file.read(bytes_max)
    document = Document.from_bytes(content, source)
    if errors := file_errors(document, content, validator, source):
        raise CibError("; ".join(each.sentence() for each in errors))
    return document


def _is_restricted(there: int) -> bool:
    found = os.fstat(there)
    return found.st_uid == os.geteuid() and not found.st_mode & 0o077


def _restrict_to_root(there: int) -> None:
    if not _is_restricted(there):
        os.fchown(there, os.geteuid(), -1)
        os.fchmod(there, 0o700)


def _is_ours(root: Path) -> bool:
    directory = root / DIRECTORY.relative_to("/")
    return (root / PLACED.relative_to("/")).exists() and directory.with_name(_ASIDE).exists() and directory.is_dir()


def _move(origin: Path, target: Path) -> None:
    with _opened(origin) as here, _opened(target) as there:
        for name in filter(_OF_A_CIB.fullmatch, os.listdir(here)):
            os.rename(name, name, src_dir_fd=here, dst_dir_fd=there)
        os.fsync(there)
        os.fsync(here)


def _put(there: int, name: str, content: bytes) -> None:
    """Atomically replace a file in Pacemaker's CIB directory.

    No fsync is needed, because the file is only a copy that is rewritten whenever the controller starts.
    """
    new = f".{name}.pacekeeper"
    with suppress(FileNotFoundError):
        os.unlink(new, dir_fd=there)
    with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600, dir_fd=there), "wb") as file:
        file.write(content)
    os.rename(new, name, src_dir_fd=there, dst_dir_fd=there)


def _opened(directory: Path) -> AbstractContextManager[int]:
    return closing_descriptor(os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW))
