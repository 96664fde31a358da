"""Modules that are loaded when one of their functions is called: loading is most of what a short command takes.

The import stands under `if TYPE_CHECKING:`, where checkers and editors follow it, and `else:` gives the same names:

    if TYPE_CHECKING:
        from cib import operations
    else:
        operations = on_demand("cib.operations")

All that can be done with `operations.perform` is to call it, now or later.
"""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module

_put_off: set[str] = set()


class _Module:
    def __init__(self, name: str) -> None:
        self.__name = name

    def __getattr__(self, function: str) -> Callable[..., object]:
        if function.startswith("__"):
            raise AttributeError(function)

        def call(*arguments: object, **keywords: object) -> object:
            return getattr(import_module(self.__name), function)(*arguments, **keywords)

        return call


def on_demand(module: str) -> _Module:
    """Return what stands for a module."""
    _put_off.add(module)
    return _Module(module)


def load_what_was_put_off() -> None:
    """For a process that serves many calls, none of which is to wait."""
    while _put_off:
        import_module(_put_off.pop())
