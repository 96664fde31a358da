"""Maintains the agent's blocks in pg_hba.conf and pg_ident.conf. All other lines stay as they are."""

import os
from collections.abc import Mapping
from pathlib import Path

from msgspec.structs import replace

from ocf.postgres import hba_text
from ocf.postgres.config_text import split_entries
from ocf.postgres.hba_text import Block
from ocf.postgres.installation import Installation
from ocf.postgres.queries import Queries


class AccessRules:
    """The pg_hba.conf of an instance. Methods that return a boolean report whether the server must reload."""

    def __init__(self, installation: Installation, path: Path, ident_file: Path) -> None:
        self._installation = installation
        self.path = path
        self._ident_file = ident_file

    def block(self) -> Block | None:
        """Return the agent's block, or None if the file has none."""
        return hba_text.parse_block(self._installation.read(self.path))

    def restore_block(self) -> bool:
        """Add the rules for the agent's own login if the block is missing. Raises OSError."""
        return self.block() is None and self.admit_system_user(True)

    def admit_system_user(self, is_needed: bool) -> bool:
        """Add or remove the temporary rule for the system user. Raises OSError."""
        return self._write(replace(self.block() or Block(), admits_system_user=is_needed))

    def update_map(self) -> bool:
        """Map the system user to the agent's role. Raises OSError."""
        old = self._installation.read(self._ident_file)
        return self._replace(self._ident_file, old, hba_text.with_map(old, self._installation.call.text("user")))

    def update_replication(self, addresses: Mapping[str, tuple[str, ...]], *, needs_tls: bool) -> bool:
        """Allow replication from the given nodes. A node without addresses keeps its earlier ones. Raises OSError."""
        block = self.block() or Block()
        known = {node: found or block.addresses.get(node, ()) for node, found in addresses.items()}
        return self._write(replace(block, addresses=known, needs_tls=needs_tls))

    def update_parameter(self, queries: Queries) -> bool:
        """Install the `hba` parameter. Raise ValueError and keep the earlier rules if the server rejects it."""
        old = self.block() or Block()
        if not self._write(replace(old, rules=tuple(split_entries(self._installation.call.text("hba"), '"')))):
            return False
        errors = ["not checked"]
        try:
            own = hba_text.block_lines(self._installation.read(self.path))
            found = [
                each for each in queries.hba_errors() if os.path.realpath(each.file) == os.path.realpath(self.path)
            ]
            errors = [each.error for each in found if each.line in own]
        finally:
            if errors:  # The server would not start with this file.
                self._write(old)
        if errors:
            raise ValueError(errors[0])
        return True

    def _write(self, block: Block) -> bool:
        installation = self._installation
        names = tuple(map(installation.call.text, ("user", "replication_user", "replication_network")))
        old = installation.read(self.path)
        # An editor may have just truncated the file.
        return bool(old) and self._replace(self.path, old, hba_text.with_block(old, block, *names))

    def _replace(self, path: Path, old: str, new: str) -> bool:
        if new == old:
            return False
        installation, target = self._installation, Path(os.path.realpath(path))
        with installation.as_owner():
            is_own = not target.exists() or target.stat().st_uid == os.geteuid()
            is_own = is_own and os.access(target.parent, os.W_OK, effective_ids=True)
        if is_own:
            return installation.write(target, new)
        # The database's user chooses the path, so root creates no file and changes no file with another name.
        if target.name not in ("pg_hba.conf", "pg_ident.conf"):
            raise PermissionError(f"user {installation.owner.pw_name} must own {target} and its directory")
        with open(os.open(target, os.O_RDWR | os.O_NOFOLLOW), "r+b") as file:
            if file.read().decode(errors="surrogateescape") != old:
                return False
            data = new.encode(errors="surrogateescape")
            os.posix_fallocate(file.fileno(), 0, len(data))
            file.seek(0)
            file.write(data)
            file.truncate()
            os.fsync(file.fileno())
        return True
