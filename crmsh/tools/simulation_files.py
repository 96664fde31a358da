"""What `crm_simulate` reads and writes: files, standard streams, the CIB that its environment names."""

from __future__ import annotations

import sys
from collections.abc import Callable

from cib.tree.xml import Element, serialise_pretty
from crmsh.caller.opening import file_backend, open_backend
from crmsh.tools.simulation_arguments import LIVE, STANDARD_INPUT
from ipc import exit_codes
from ipc.modes import private
from manage.backend import FileBackend
from manage.ground.failure import Failure
from manage.ground.packing import packed, read_file

Store = Callable[[Element], None]
"""Puts a document into the place of another."""


def read(source: str) -> bytes:
    """Return the bytes of a source, unpacked. Raises Failure."""
    if source == LIVE:
        return open_backend().read()
    if source == STANDARD_INPUT:
        return sys.stdin.buffer.read()
    return read_file(source)


def name_of(source: str) -> str:
    """Return what people are told of a source."""
    return {LIVE: "the cluster's CIB", STANDARD_INPUT: "standard input"}.get(source, source)


def place_to_write_back(source: str) -> Store:
    """Return what puts a document in the place of the one that was read.

    Raises Failure where that is the running cluster: a simulation does not change it.
    """
    backend = file_backend(source) if source != LIVE else open_backend()
    if not isinstance(backend, FileBackend):
        raise Failure(
            exit_codes.USAGE,
            "--in-place does not change the running cluster: name a file (--xml-file), work on a shadow copy "
            "(CIB_shadow), or use --save-output",
        )
    return lambda root: backend.write(serialise_pretty(root))


def write_text(name: str, text: str) -> None:
    """Write a text into a file; - is standard output. Raises Failure."""
    if name == "-":
        sys.stdout.write(text)
        return
    _write(name, text.encode())


def write_document(name: str, root: Element) -> None:
    """Write a document into a file; - is standard output. Raises Failure."""
    data = serialise_pretty(root)
    if name == "-":
        sys.stdout.write(data.decode())
        return
    _write(name, packed(data, name))


def _write(name: str, data: bytes) -> None:
    try:
        # A graph has the parameters of resources, passwords among them.
        with open(name, "wb", opener=private) as file:
            file.write(data)
    except OSError as error:
        raise Failure(exit_codes.CANNOT_CREATE, f"Couldn't write {name}: {error.strerror}") from None
