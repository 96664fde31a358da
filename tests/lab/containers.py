"""Container helpers for lab tests."""

import subprocess
from pathlib import Path

import pytest

from tests.drivers.testbed.containers import (
    IMAGE,
    add_image,
    busybox,
    files,
    libraries,
    missing,
    set_up,
    with_libraries,
)

__all__ = [
    "IMAGE",
    "add_image",
    "busybox",
    "download",
    "files",
    "libraries",
    "require_podman",
    "set_up",
    "with_libraries",
]


def require_podman() -> None:
    if reason := missing():
        pytest.skip(reason)


def download(directory: Path, *packages: str) -> None:
    """Download Debian packages without installing them. Skip the test if the download fails."""
    done = subprocess.run(
        ["apt-get", "download", *packages], cwd=directory, capture_output=True, text=True, check=False
    )
    if done.returncode:
        pytest.skip(f"needs Debian's {', '.join(packages)}: {done.stderr.strip()}")
