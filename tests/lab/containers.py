"""Podman for the tests of the lab."""

import pytest

from lab.namespaces.containers import IMAGE, add_image, busybox, files, missing, set_up, with_libraries

__all__ = ["IMAGE", "add_image", "busybox", "files", "require_podman", "set_up", "with_libraries"]


def require_podman() -> None:
    if reason := missing():
        pytest.skip(reason)
