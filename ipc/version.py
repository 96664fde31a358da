"""The single source of the product's name and version."""

NAME = "pacekeeper"
RELEASE = "2.0.0"
BUILD = "dev"
"""Identifies the source code. setup.py replaces this value in every build except an editable installation."""
VERSION = f"{RELEASE}-{BUILD}"


def is_unsupported(version: str) -> bool:
    """Return whether a machine's version is before 1.2. Such remote nodes and arbiters report an empty version."""
    return not version or version.startswith(("0.", "1.0.", "1.1."))
