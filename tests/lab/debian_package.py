"""Our Debian package of what is installed here, made once for all tests and runs that have the same sources."""

import fcntl
import hashlib
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Callable
from pathlib import Path

from tests.run import CODE, ROOT

KEPT = ROOT / "build/packages"
KEPT_MAX = 4


def current() -> Path:
    """The package of today's code."""
    return kept(_digest(), lambda directory: build(Path(sys.executable), ROOT, directory))


def build(python: Path, source: Path, directory: Path) -> None:
    """Make the package of the environment of this interpreter, as the checkout `source` does it."""
    command = [python, "-I", source / "debian/build.py", directory]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def kept(name: str, make: Callable[[Path], None]) -> Path:
    """The package that is kept under a name; where there is none, `make` writes it into the directory that it gets."""
    KEPT.mkdir(parents=True, exist_ok=True)
    with (KEPT / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (KEPT / name).exists():
            begun = KEPT / "begun"
            shutil.rmtree(begun, ignore_errors=True)
            make(begun)
            begun.rename(KEPT / name)
        (KEPT / name).touch()
        by_use = sorted((each for each in KEPT.iterdir() if each.is_dir()), key=lambda each: each.stat().st_mtime)
        for unused in by_use[:-KEPT_MAX]:
            shutil.rmtree(unused)
        return next((KEPT / name).glob("*.deb"))


def _digest() -> str:
    """Of all that goes into the package; what it needs of others counts by name and version."""
    installed = Path(sysconfig.get_path("purelib"))
    digest = hashlib.sha256(" ".join([sys.version, *sorted(p.name for p in installed.glob("*.dist-info"))]).encode())
    folders = [*(installed / name for name in (*CODE[:-1], "schemas")), ROOT / "debian"]
    files = [path for folder in folders for path in folder.rglob("*") if "__pycache__" not in path.parts]
    for path in sorted([*files, *installed.glob("pacekeeper-*.dist-info/entry_points.txt")]):
        if path.is_file():
            digest.update(f"{path}\0".encode() + path.read_bytes())
    return digest.hexdigest()[:16]
