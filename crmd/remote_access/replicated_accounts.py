"""Replicates changes of remote users as secrets of the pseudo-resource `@remote`. See docs/design/secrets.md.

Each line of the users file is a record of its own. Changes on separated nodes therefore merge, and a revoked token
cannot return with another change.
"""

from __future__ import annotations

from collections.abc import Callable
from hashlib import sha256
from pathlib import Path

import msgspec

from crmd.remote_access.credential_files import CA, CA_KEY, SERVER, USERS
from crmd.remote_access.users import split_lines
from crmd.secret_sync.records import SecretRecord
from crmd.secret_sync.store import LocalSecrets
from ipc.access.secret_files import secrets_directory
from ipc.files.atomic_write import replace_file
from ipc.files.descriptors import exclusive_lock
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import confine, make_directory

ACCOUNTS = "@remote"
"""No resource can have this ID."""
_CERTIFICATES = "certificates"
_FILES = {CA_KEY: 0o600, CA: 0o644, SERVER: 0o600}
_INSTALLED = "accounts.json"
"""The file in the secrets directory with the version of each record that this node has installed."""
_ERRORS = "surrogateescape"


class ReplicatedAccounts:
    """The replicated form of this node's remote users. All methods block, and raise OSError."""

    def __init__(self, directories: NodeDirectories, remote: Path | None = None) -> None:
        self._store = LocalSecrets(directories)
        self._secrets = secrets_directory(directories)
        self._remote = remote or directories.remote

    def change(self, edit: Callable[[str], str]) -> None:
        """Edit the users file, and record the changed lines for the other members."""
        self.install()
        text = self._users_text()
        before, after = _by_record(text), _by_record(edit(text))
        for name in after | before:
            if before.get(name) != after.get(name):
                self._store.change((ACCOUNTS, name), after[name].encode(errors=_ERRORS) if name in after else None)
        self.install()

    def offer_certificates(self) -> None:
        """Record this node's CA and server certificate for the members that have none."""
        files = [(self._remote / name).read_bytes() for name in _FILES]
        self._store.change((ACCOUNTS, _CERTIFICATES), b"\0".join(files))

    def is_revoked(self, token: str) -> bool:
        """Return whether an API token whose digest begins with `token` has been revoked."""
        return any(each.value is None and each.name.startswith(f"token-{token}") for each in self._records())

    def install(self) -> None:
        """Apply the records that are new to this node. Each is applied once, so that later manual edits remain."""
        if not self._records():
            return
        make_directory(self._secrets / ACCOUNTS, 0o700)
        with exclusive_lock(self._secrets / ACCOUNTS):
            versions = self._installed()
            new = {each.name: each for each in self._records() if each.version > versions.get(each.name, 0)}
            if not new:
                return
            make_directory(self._remote, 0o755)
            confine(self._remote, 0o755)
            values = {name: each.value for name, each in new.items()}
            if certificates := values.pop(_CERTIFICATES, None):
                self._install_certificates(dict(zip(_FILES, certificates.split(b"\0"), strict=False)))
            kept = "".join(line for line, words in split_lines(self._users_text()) if _record_name(words) not in values)
            replace_file(
                self._remote / USERS, kept.encode(errors=_ERRORS) + b"".join(filter(None, values.values())), 0o600
            )
            versions |= {name: each.version for name, each in new.items()}
            replace_file(self._secrets / _INSTALLED, msgspec.json.encode(versions), 0o600)

    def _install_certificates(self, files: dict[str, bytes]) -> None:
        """Write the files, unless the node has its own certificate or CA, which its clients may already trust."""
        ca = self._remote / CA
        if not (self._remote / SERVER).exists() and (not ca.exists() or ca.read_bytes() == files.get(CA)):
            for name, content in files.items():
                replace_file(self._remote / name, content, _FILES[name])

    def _records(self) -> list[SecretRecord]:
        return [each for each in self._store.load().values() if each.resource == ACCOUNTS and not each.is_lost]

    def _installed(self) -> dict[str, int]:
        try:
            return msgspec.json.decode((self._secrets / _INSTALLED).read_bytes(), type=dict[str, int])
        except FileNotFoundError, msgspec.DecodeError:
            return {}

    def _users_text(self) -> str:
        try:
            return (self._remote / USERS).read_bytes().decode(errors=_ERRORS)
        except FileNotFoundError:
            return ""


def _by_record(text: str) -> dict[str, str]:
    """Return the lines of a users file by the names of their records."""
    return {name: line for line, words in split_lines(text) if (name := _record_name(words))}


def _record_name(words: list[str]) -> str:
    """Return the name of the record for a line of the users file, or "" if the line is not replicated."""
    match words:
        case [user, "scrypt" | "limited" as kind, *_]:
            return f"{kind}-{sha256(user.encode(errors=_ERRORS)).hexdigest()[:32]}"
        case [_, "certificate" | "token" as kind, digest, *_] if digest.isalnum() and len(digest) == 64:
            return f"{kind}-{digest.lower()}"
    return ""
