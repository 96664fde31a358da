"""The definition of a fuzz target and its sandbox."""

import os
import shutil
import sys
import time
import zoneinfo
from collections.abc import Callable, Iterable, Iterator
from contextlib import chdir, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.property.crmsh.confined import confined
from tests.wire import formats

CORPUS = Path(__file__).with_name("corpus")
NOW = 1_767_600_000
NODES = ("n1", "n2")
_READABLE = (str(Path(__file__).parents[2]), sys.prefix, *filter(None, sys.path), *zoneinfo.TZPATH)


@dataclass(frozen=True)
class Target:
    """`formats`: names of tests/wire or `module:type`, whose examples are seeds; `made` makes further ones."""

    name: str
    call: Callable[[bytes, Path], None]
    formats: tuple[str, ...]
    made: Callable[[], Iterable[bytes]]

    def kept(self) -> list[bytes]:
        return [path.read_bytes() for path in sorted((CORPUS / self.name).glob("*"))]

    def examples(self) -> list[bytes]:
        known = [formats.FORMATS[name] for name in formats.FORMATS if name.startswith(self.formats)]
        known += [(formats.PACKED, place) for place in self.formats if " " not in place]
        told = (each for codec, *places in known for each in formats.examples(codec, formats.type_of(places)))
        return [*self.made(), *map(bytes.fromhex, told)]

    def give(self, data: bytes, scratch: Path) -> None:
        with sandbox(scratch):
            self.call(data, scratch)


def target(*of_formats: str, made: Callable[[], Iterable[bytes]] = tuple):
    return lambda call: Target(call.__name__.replace("_", "-"), call, of_formats, made)


@contextmanager
def sandbox(scratch: Path) -> Iterator[None]:
    """No input has a program started or a connection made, nor anything but `scratch` changed, nor anything but that
    and the code read. Nothing waits, for a time or for the disk."""
    waited, clock = [0.0], time.monotonic
    with pytest.MonkeyPatch.context() as patch, chdir(scratch), confined(str(scratch), readable=_READABLE):
        for name in ("HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "CIB_shadow_dir", "TMPDIR"):
            patch.setenv(name, str(scratch / "node"))
        for name in ("config", "state", "run", "log"):
            patch.setenv(f"PACEKEEPER_{name.upper()}_DIR", str(scratch / "node" / name))
        patch.setattr("tempfile.tempdir", str(scratch / "node"))
        for name in ("os.fsync", "os.fdatasync", "os.nice", "syslog.syslog"):
            patch.setattr(name, lambda *_: 0)
        patch.setattr(time, "sleep", lambda seconds: waited.__setitem__(0, waited[0] + seconds))
        patch.setattr(time, "monotonic", lambda: clock() + waited[0])
        yield


def fresh(scratch: Path) -> Path:
    """The node's directories and the user's home, with nothing in them that an earlier input has left."""
    if (node := scratch / "node").exists():
        shutil.rmtree(node)
    node.mkdir(0o700)
    for name in ("config", "state", "run", "log"):
        os.mkdir(node / name, 0o700)
    return node


def text(data: bytes) -> str:
    return data.decode(errors="replace")


def seed(name: str) -> bytes:
    return (CORPUS / name).read_bytes()
