"""Reads files with their owners, modes, times, ACLs and extended attributes. `file_installation` writes them."""

from __future__ import annotations

import base64
import copy
import gzip
import io
import os
import re
import stat
import tarfile
from collections.abc import Collection, Iterable, Mapping
from typing import Literal, NamedTuple

from ipc import exit_codes
from ipc.system.programs import run_program
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import STEP_S, command_error_text, is_local_node, run_on, script

TAR_ATTRIBUTES = "--acls --xattrs --xattrs-include='*'"
_ACLS = ("SCHILY.acl.access", "SCHILY.acl.default")
_XATTR = "SCHILY.xattr."
_NOT_COPIED = (
    *("security.selinux", "security.ima", "security.evm"),  # These are valid only on one machine.
    # These repeat the ACLs with numeric IDs, which may belong to other accounts on another machine.
    *("system.posix_acl_access", "system.posix_acl_default", "trusted.SGI_ACL_FILE", "trusted.SGI_ACL_DEFAULT"),
)
_PACK = f"tar -C / -cf - {TAR_ATTRIBUTES} --hard-dereference --null --no-recursion --verbatim-files-from -T -"
_PACK_AS_TEXT = f"""\
failed=$(mktemp); trap 'rm -f "$failed"' EXIT
{{ {_PACK} || echo >"$failed"; }} | gzip -1 | base64
[ ! -s "$failed" ]
"""


class Account(NamedTuple):
    """A user or group. Files refer to it by name, because the numbers of system accounts differ between nodes."""

    kind: Literal["user", "group"]
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


class PackedFile(NamedTuple):
    """A file, directory or symbolic link. The name in its header is meaningless."""

    header: tarfile.TarInfo
    content: bytes = b""

    @property
    def has_acl(self) -> bool:
        return any(key in self.header.pax_headers for key in _ACLS)

    @property
    def has_attributes(self) -> bool:
        """Whether the file has an ACL or an extended attribute."""
        return self.has_acl or any(key.startswith(_XATTR) for key in self.header.pax_headers)

    def accounts(self) -> set[Account]:
        """Return the owner, the group and the accounts in the ACLs, except those that have only a number."""
        lines = (line for key in _ACLS for line in self.header.pax_headers.get(key, "").splitlines())
        found = {Account("user", self.header.uname), Account("group", self.header.gname), *map(_account_in, lines)}
        return {each for each in found if each.name and not each.name.isdecimal()}

    def without(self, missing: Collection[Account], uid: int, gid: int) -> PackedFile:
        """Return the file for a node that lacks some accounts. `uid` and `gid` replace a missing owner or group."""
        header = copy.copy(self.header)
        # tar would fall back to the number, which may belong to an unrelated account on the node.
        if Account("user", header.uname) in missing:
            header.uname, header.uid, header.mode = "", uid, header.mode & ~stat.S_ISUID
        if Account("group", header.gname) in missing:
            header.gname, header.gid, header.mode = "", gid, header.mode & ~stat.S_ISGID
        # tar would drop a whole ACL that has an unknown name.
        header.pax_headers = {
            key: "".join(line for line in text.splitlines(keepends=True) if _account_in(line) not in missing)
            if key in _ACLS
            else text
            for key, text in header.pax_headers.items()
        }
        return PackedFile(header, self.content)


def _account_in(acl_entry: str) -> Account:
    kind, _, rest = acl_entry.partition(":")
    name = re.sub(r"\\([0-7]{3}|\\)", lambda code: "\\" if code[1] == "\\" else chr(int(code[1], 8)), rest)
    return Account("user" if kind == "user" else "group", name.partition(":")[0])


def null_separated(words: Iterable[str]) -> bytes:
    return b"".join(os.fsencode(each) + b"\0" for each in words)


def pack(node: str, paths: Iterable[str]) -> dict[str, PackedFile]:
    """Read absolute paths on a node, without entering directories or following a final link. Raises Failure."""
    names = null_separated(each.lstrip("/") for each in paths)
    if is_local_node(node):
        done = run_program(script("pack-files", _PACK), check=False, timeout_s=STEP_S, stdin=names)
        if not done.code:
            return from_tar(done.raw_output)
        why = " ".join(done.errors.split())
    else:
        (ran,) = run_on([node], script("pack-files", _PACK_AS_TEXT), STEP_S, names)
        if not ran.code:
            return from_tar(gzip.decompress(base64.b64decode(ran.out)))
        why = command_error_text(ran)
    raise Failure(exit_codes.ERROR, f"cannot read the files on {node}: {why}")


def from_tar(data: bytes) -> dict[str, PackedFile]:
    """Return the members of an archive by their absolute paths. Raises TarError."""
    files = {}
    with tarfile.open(fileobj=io.BytesIO(data), mode="r:") as archive:
        for header in archive:
            header.pax_headers = {key: value for key, value in header.pax_headers.items() if _is_copied(key)}
            content = data[header.offset_data : header.offset_data + header.size] if header.isreg() else b""
            files[f"/{header.name}"] = PackedFile(header, content)
    return files


def _is_copied(key: str) -> bool:
    return key in ("mtime", *_ACLS) or (key.startswith(_XATTR) and key.removeprefix(_XATTR) not in _NOT_COPIED)


def to_tar(files: Mapping[str, PackedFile], *, hides_acl_mask: bool = False) -> bytes:
    """Return an archive of the files, with relative names.

    The group bits of a file with an ACL hold the ACL's mask, so the mode alone grants too much. With `hides_acl_mask`,
    such a file is private until tar has set its ACL, which restores the bits.
    """
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as archive:
        for name, file in files.items():
            header = copy.copy(file.header)
            header.name, header.size = name.lstrip("/"), len(file.content)
            if hides_acl_mask and _ACLS[0] in header.pax_headers:
                header.mode &= ~0o077
            archive.addfile(header, io.BytesIO(file.content))
    return data.getvalue()
