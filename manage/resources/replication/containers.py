"""Runs a query inside a bundle's container."""

from __future__ import annotations

import re


def exec_command(container: str, *options: str) -> list[str]:
    """Return the beginning of a command that runs a program in a container. Raises OSError for an invalid name."""
    name = re.fullmatch(r"\w.*-(podman|docker)-[0-9]+", container)
    if name is None:
        raise OSError(f"{container} is not a container of a bundle")
    return [name[1], "exec", *options, container]
