"""Reduces the cost of the modules that a daemon imports at startup."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

from ipc.lazy_import import defer_package_init


@contextmanager
def startup_imports(module_name: str) -> Iterator[None]:
    """Pause garbage collection during an entry point's imports, and exclude their objects from later collections.

    Modules live as long as the process, so scanning them only delays the start and lengthens each full collection.
    `module_name` is the caller's `__name__`. A program that merely imports the entry point is not affected.
    """
    if module_name != "__main__":
        yield
        return
    defer_package_init("pyroute2")  # The daemons use a sixth of its modules, and the others take 10 MiB.
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
