"""Context managers that convert the errors of lower layers to the class that their callers catch."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from os import PathLike

from cib.errors import CibError
from crmd.client_errors import ClientError
from ipc.tool_error import Failure


@contextmanager
def client_errors_as(kind: type[Failure]) -> Iterator[None]:
    """Convert a ClientError to `kind`, with the same exit code, text and details."""
    try:
        yield
    except ClientError as error:
        raise kind(error.rc, error.text, error.details) from error


@contextmanager
def cib_errors_as(kind: type[Failure]) -> Iterator[None]:
    """Convert a CibError to `kind`, with the same exit code, text and details."""
    try:
        yield
    except CibError as error:
        raise kind(error.rc, error.text, error.details) from error


@contextmanager
def file_errors_as_failure(rc: int, problem: str, path: str | PathLike[str] | None = None) -> Iterator[None]:
    """Convert an OSError to a Failure with the text `PROBLEM PATH: REASON`. `path` defaults to the error's file."""
    try:
        yield
    except OSError as error:
        raise Failure(rc, f"{problem} {error.filename if path is None else path}: {error.strerror}") from None
