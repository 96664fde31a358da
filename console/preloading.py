"""Loads the parts of the installation that the console would otherwise read on first use.

The web process calls this as root if its unprivileged account cannot read the installation, for example below
root's home directory.
"""

from __future__ import annotations

from contextlib import suppress
from importlib import import_module

from cib import schema
from ipc.lazy_import import import_deferred_modules
from manage.configuration.language.parse import parse_line
from manage.wizards import definition
from ocf import PROVIDERS

_CODECS = ("ascii", "idna", "latin_1", "unicode_escape", "utf_16", "utf_8_sig")
_LIBRARY_MODULES = (
    *(f"encodings.{name}" for name in _CODECS),
    "_strptime", "anyio._backends._asyncio", "bz2", "concurrent.futures.thread", "difflib", "gzip", "lzma", "zoneinfo",
)  # fmt: skip
"""The modules that Python, libraries or Pacekeeper import inside functions."""


def preload() -> None:
    """Import the deferred modules and built-in agents, and read the schemas, the grammar and the wizards."""
    for name in _LIBRARY_MODULES:
        with suppress(ImportError):  # Python can be built without a compression library.
            import_module(name)
    for agent in PROVIDERS:
        import_module(f"ocf.{agent}")
    import_deferred_modules(including_rare=True)
    schema.load_all()
    parse_line("primitive example Dummy")
    for name in definition.names():
        definition.load(name)
