"""Generates a corosync.conf that describes the cluster for programs such as `pcs`.

Debian's package ships an example with a placeholder node, which these programs would report as failed. Only such an
example is replaced. A real configuration, recognised by a non-loopback address, is never touched. No file is written if
Corosync is the cluster stack.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from cib.configuration import DEFAULT_CLUSTER_NAME, cluster_options, nodes
from cib.document import Document
from ipc.files.atomic_write import replace_file
from ipc.log.record import Note
from ipc.text.address_parsing import parse_address

PLACED = Path("/var/lib/pacekeeper/pacemaker-is-put-aside")
"""A marker file that exists while Pacekeeper's commands replace those of Corosync and Pacemaker on this machine."""
FILE = Path("/etc/corosync/corosync.conf")
_FIRST = (
    "# Written by Pacekeeper, which keeps it up to date, for programs that read this file. No cluster runs by it.\n"
)
_ADDRESS = re.compile(r"^\s*(?:ring\d_addr|bindnetaddr|mcastaddr):\s*(\S+)", re.MULTILINE)
RECHECK_S = 60.0
"""The interval for rechecking the file, because a package installation may replace it or create its directory."""


class CorosyncConf:
    """Keeps the generated corosync.conf in sync with the CIB."""

    def __init__(self, root: Path, deadtime_ms: int, note: Callable[[Note], None]) -> None:
        self._root, self._deadtime_ms, self._note = root, deadtime_ms, note
        self._version: tuple[int, ...] = ()
        self._text = ""
        self._changed = asyncio.Event()

    def follow(self, document: Document) -> None:
        """Schedule a rewrite of the generated corosync.conf if a CIB change affects its contents."""
        if document.version.configuration == self._version:
            return
        self._version = document.version.configuration
        text = text_of(document, self._deadtime_ms)
        if text != self._text:
            self._text = text
            self._changed.set()

    def retime(self, deadtime_ms: int, document: Document) -> None:
        """Update the generated corosync.conf after the `deadtime` setting has changed."""
        self._deadtime_ms, self._version = deadtime_ms, ()
        self.follow(document)

    async def run(self) -> None:
        """Rewrite the generated corosync.conf whenever it is outdated, until cancelled."""
        told = ""
        while True:
            with suppress(TimeoutError):
                await asyncio.wait_for(self._changed.wait(), RECHECK_S)
            self._changed.clear()
            try:
                await asyncio.to_thread(write, self._root, self._text)
            except OSError as error:
                text = f"cannot write {error.filename}, so pcs will not recognise this cluster: {error.strerror}"
                if text != told:
                    self._note(Note("notice", "corosync.conf", text))
                told = text


def text_of(document: Document, deadtime_ms: int) -> str:
    """Return the corosync.conf text that describes this cluster."""
    members = [node for node in nodes(document) if node.kind == "member"]
    told = [f"ring0_addr: {node.uname}\n        name: {node.uname}\n        nodeid: {node.id}" for node in members]
    listed = "".join(f"    node {{\n        {lines}\n    }}\n" for lines in told)
    name = cluster_options(document).values.get("cluster-name") or DEFAULT_CLUSTER_NAME
    two = "    two_node: 1\n" if len(members) == 2 else ""
    return (
        f"{_FIRST}totem {{\n    version: 2\n    cluster_name: {' '.join(name.split())}\n    transport: udpu\n"
        f"    token: {deadtime_ms}\n    token_coefficient: 0\n    consensus: {deadtime_ms}\n}}\n"
        f"nodelist {{\n{listed}}}\nquorum {{\n    provider: corosync_votequorum\n{two}}}\n"
    )


def write(root: Path, text: str) -> None:
    """Write the generated corosync.conf, or raise `OSError`.

    The file is written only if /etc/corosync exists, and the marker file `PLACED` shows that Pacekeeper's commands are
    installed in place of Corosync's. A real Corosync configuration is never overwritten.
    """
    path = root / FILE.relative_to("/")
    if not (root / PLACED.relative_to("/")).exists() or not path.parent.is_dir():
        return
    found = path.read_text(errors="replace") if path.exists() else ""
    if found == text or not runs_no_cluster(found):
        return
    if found and not found.startswith(_FIRST):
        replace_file(_backup_path(path), path.read_bytes(), 0o644)
    replace_file(path, text.encode(), 0o644)


def restore_original(root: Path) -> None:
    """Remove the generated corosync.conf.

    If it replaced an earlier file, restore that file. Raise `OSError` on failure.
    """
    path = root / FILE.relative_to("/")
    with suppress(FileNotFoundError):
        if path.read_text(errors="replace").startswith(_FIRST):
            if _backup_path(path).exists():
                _backup_path(path).replace(path)
            else:
                path.unlink()


def runs_no_cluster(text: str) -> bool:
    """Return whether a corosync.conf is generated or only an example, and can therefore be replaced safely."""
    return text.startswith(_FIRST) or _is_placeholder(text)


def _backup_path(path: Path) -> Path:
    return path.with_name(f"{path.name}.distrib")


def _is_placeholder(text: str) -> bool:
    """Return whether a corosync.conf is empty or contains only loopback addresses."""
    addresses = _ADDRESS.findall(text)
    return not text.strip() or (bool(addresses) and all(map(_is_loopback, addresses)))


def _is_loopback(address: str) -> bool:
    parsed = parse_address(address)
    return address == "localhost" if parsed is None else parsed.is_loopback
