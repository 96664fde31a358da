"""Import a module only when one of its functions is called. Imports dominate the run time of short commands.

Prefer a `lazy import` statement. This proxy is for modules that a server preloads, and for tables of functions: it
also defers the import when a function is only named.

Put the real import under `if TYPE_CHECKING:` for type checkers and editors:

    if TYPE_CHECKING:
        from cib import operations
    else:
        operations = on_demand("cib.operations")

Attributes of the proxy can only be called; constants are not accessible through it.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from importlib import import_module
lazy from importlib.util import find_spec, module_from_spec

_put_off: set[str] = set()
_rare: set[str] = set()


class _Module:
    def __init__(self, name: str) -> None:
        self.__name = name

    def __getattr__(self, function: str) -> Callable[..., object]:
        if function.startswith("__"):
            raise AttributeError(function)

        def call(*arguments: object, **keywords: object) -> object:
            return getattr(import_module(self.__name), function)(*arguments, **keywords)

        return call


def on_demand(module: str, *, preload: bool = True) -> _Module:
    """Return a proxy that imports the module when one of its functions is first called.

    Pass `preload=False` to exclude a large and rarely used module from `import_deferred_modules`.
    """
    (_put_off if preload else _rare).add(module)
    return _Module(module)


def skip_package_init(package: str) -> None:
    """Make a package's modules importable without running its `__init__.py`, which would import all of them.

    The names that `__init__.py` defines are then missing in the whole process, so only an entry point may call this.
    """
    if package not in sys.modules and (spec := find_spec(package)) is not None:
        sys.modules[package] = module_from_spec(spec)


def import_deferred_modules(*, including_rare: bool = False) -> None:
    """Import the deferred modules now, so that a long-running server does not delay later requests.

    `including_rare` adds the modules that were deferred with `preload=False`.
    """
    while pending := _put_off or (including_rare and _rare):
        import_module(pending.pop())
