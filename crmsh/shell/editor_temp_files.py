"""Temporary files for editing the configuration. They may contain secrets, so only the user can read them.

Each file has its own directory, which is removed together with the editor's swap and backup files. An interrupted edit
is saved with its secrets masked. Loading it again leaves the masked values unchanged.
"""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path

from crmsh.invocation.preferences import EDIT_PREFIX, edit_directory
from crmsh.levels.framework.internal_errors import cache_directory
from ipc.access.secret_masking import MASK
from ipc.files.permissions import make_directory, private
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.common.secrets_in_files import Masking
from manage.common.secrets_in_lines import masked_recipients
from manage.common.temporary_directory import WorkingDirectory, abandoned
from manage.common.text_files import is_xml

_TEXT, _DIGEST = "crm-edit.crm", "before"


def _private_directory() -> str | None:
    """Return the directory for temporary editor files: the user's cache directory, or None for the system default.

    A cache directory that belongs to another user, as can happen with sudo, is unsafe and is not used.
    """
    place = edit_directory()
    try:
        make_directory(place, 0o700)
        owners = {os.stat(each).st_uid for each in (place, os.path.dirname(place))}
    except OSError:
        return None
    return place if owners == {os.geteuid()} and os.access(place, os.W_OK) else None


@contextmanager
def text_to_edit(text: str, secrets: tuple[str, ...]) -> Iterator[str]:
    """Yield the path of a private temporary file that contains `text`, for opening in an editor.

    Raise OSError on failure. If the edit is interrupted, the text is saved with passwords masked. `secrets` lists
    patterns of further parameter names to mask.
    """
    with WorkingDirectory(_private_directory(), EDIT_PREFIX) as directory:
        path = directory / _TEXT
        with open(path, "w", encoding="utf-8", errors="surrogateescape", opener=private) as file:
            file.write(text)
        (directory / _DIGEST).write_text(_digest(path.read_bytes()), encoding="ascii")
        try:
            yield str(path)
        except KeyboardInterrupt, SystemExit:
            if said := _rescued(directory, secrets):
                sys.stderr.write(f"\ncrm: {said}\n")
            raise


def recover_interrupted_edits(secrets: tuple[str, ...]) -> Iterator[str]:
    """Recover the editor files left by crm shells that were killed during an edit, and clean up their temporary
    directories.

    Yield a message for the user about each recovered file.
    """
    return filter(None, (_rescued(directory, secrets) for directory in abandoned(edit_directory(), EDIT_PREFIX)))


def _rescued(directory: Path, secrets: tuple[str, ...]) -> str:
    """Save the text that an interrupted editor session left in `directory`, and return a message for the user.

    Return "" if the user had not changed the text.
    """
    try:
        data = (directory / _TEXT).read_bytes()
        if _digest(data) == (directory / _DIGEST).read_text(encoding="ascii"):
            return ""
    except OSError:
        return ""
    return f"an edit was interrupted; {save_masked(data.decode(errors='surrogateescape'), secrets)}"


def _digest(data: bytes) -> str:
    return sha256(data).hexdigest()


def save_masked(text: str, secrets: tuple[str, ...]) -> str:
    """Save an edited text with its secrets masked, and return a message that gives its path."""
    masking, data = Masking(secrets, keeps_urls=True), text.encode(errors="surrogateescape")
    if is_xml(data):
        masked = masking.document(data)
    else:
        masked = masking.text(masked_recipients(text)).encode(errors="surrogateescape")
    try:
        path = cache_directory() / "edited.crm"
        write_atomically(path, masked, 0o600)
    except (Failure, OSError) as error:
        return f"the text could not be saved: {error}"
    hidden = (
        ("; passwords are masked in the file, and loading the file keeps the current passwords")
        if masked.count(MASK.encode()) > text.count(MASK)
        else ""
    )
    return f"the text is saved in {path}: to retry, run 'crm configure load update {shlex.quote(str(path))}'{hidden}"
