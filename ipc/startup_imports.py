"""Reduces the cost of the modules that a daemon imports at startup."""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def startup_imports(module_name: str, *, uses_tls: bool = True) -> Iterator[None]:
    """Pause garbage collection during an entry point's imports, and exclude their objects from later collections.

    Modules live as long as the process, so scanning them only delays the start and lengthens each full collection.
    `module_name` is the caller's `__name__`. A program that merely imports the entry point is not affected.

    Without `uses_tls`, asyncio does not load its optional TLS support, which saves over 1 MiB.
    """
    if module_name != "__main__":
        yield
        return
    if not uses_tls:
        sys.modules.setdefault("ssl", None)  # type: ignore[arg-type]  # None makes the import fail
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
