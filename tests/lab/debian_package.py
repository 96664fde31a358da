"""Build Pacekeeper packages for tests, and cache them across runs that have the same sources."""

import fcntl
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Callable
from functools import cache
from pathlib import Path
from unittest.mock import patch

import pytest

from tests.lab import released
from tests.roots.images import mirror
from tests.run import ROOT

KEPT = ROOT / "build/packages"
KEPT_MAX = 6
SOURCES = re.findall(r'(?m)^sources="(.*)"', (ROOT / "run").read_text())[0].split()


@cache
def current() -> Path:
    """Return the Debian package of this checkout."""
    return kept(source_digest(), _build_checkout)


@cache
def as_rpm() -> Path:
    """Return the RPM of this checkout."""
    return kept(f"{source_digest()}-rpm", lambda directory: _build_checkout(directory, "--rpm"))


def of_release(commit: str = released.RELEASED) -> Path:
    """Return the package of a release, built with its own scripts. Skip the test if Git lacks the commit."""
    try:
        return kept(commit, lambda directory: _build_release(commit, directory))
    except released.NotInHistory as error:
        pytest.skip(f"the released version is not in this checkout's history: {error}")


def following() -> Path:
    """Return this checkout's package relabelled as a later version, to test upgrades from the current code."""
    package = current()
    return kept(f"{source_digest()}-following", lambda directory: _repack(package, directory))


def _repack(package: Path, directory: Path) -> None:
    with tempfile.TemporaryDirectory() as name:
        root = Path(name, "root")
        subprocess.run(["dpkg-deb", "--raw-extract", package, root], check=True)
        (old,) = re.findall(r"(?m)^version=(.*)", (root / "DEBIAN/postinst").read_text())
        new = f"{old[:-4]}next"  # same length, because compiled files contain it too
        for path in root.rglob("*"):
            if path.is_symlink() and old in (target := str(path.readlink())):
                path.unlink()
                path.symlink_to(target.replace(old, new))
            elif not path.is_symlink() and path.is_file() and old.encode() in (data := path.read_bytes()):
                path.write_bytes(data.replace(old.encode(), new.encode()))
        control = root / "DEBIAN/control"
        control.write_text(re.sub(r"(?m)^Version: .*", r"\g<0>+next", control.read_text()))
        directory.mkdir()
        subprocess.run(["dpkg-deb", "-Znone", "--build", root, directory], check=True, capture_output=True)


def _build_release(commit: str, directory: Path) -> None:
    with tempfile.TemporaryDirectory() as name:
        source = Path(name, "source")
        released.take_out(commit, source)
        build(released.install(source, Path(name, "environment"), released.libraries()) / "python", source, directory)


def _build_checkout(directory: Path, *options: str) -> None:
    """Install a copy of the checkout and package it. The tests' own installation is editable and has no files."""
    if not (shutil.which("cc") and shutil.which("pgrep")):
        pytest.skip("building and installing the package needs Debian's gcc, libc6-dev and procps")
    with tempfile.TemporaryDirectory() as name, patch.dict(os.environ, PACEKEEPER_CHECKOUT=str(ROOT)):
        source = Path(name, "source")
        source.mkdir()
        subprocess.run(["cp", "-R", "--parents", *SOURCES, source], cwd=ROOT, check=True)
        commands = released.install(source, Path(name, "environment"), Path(sys.prefix))
        build(commands / "python", ROOT, directory, *options)


def build(python: Path, source: Path, directory: Path, *options: str) -> None:
    """Package the environment of `python` with the build script in `source`."""
    command = [python, "-I", source / "packages", directory, *options]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def kept(name: str, make: Callable[[Path], None]) -> Path:
    """Return the cached package `name`. If it is missing, call `make` to build it in a new directory."""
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
        for unused in [each for each in by_use if each.name not in released.RELEASES][:-KEPT_MAX]:
            shutil.rmtree(unused)
        return next(filter(Path.is_file, (KEPT / name).iterdir()))


def fetch(directory: Path, *names: str, backports: bool = False) -> None:
    """Download Debian packages and their missing dependencies into a new directory. Skip the test on failure."""
    with tempfile.TemporaryDirectory() as work:
        apt = ["apt-get", "-qq", "-o", f"Dir::Cache={work}", "-o", "Debug::NoLocking=1"]
        commands = []
        if backports:
            release = platform.freedesktop_os_release()["VERSION_CODENAME"]
            sources, lists = Path(tempfile.mkdtemp(dir=work)), tempfile.mkdtemp(dir=work)
            suites = (release, f"{release}-backports")
            (sources / "both.list").write_text("".join(f"deb {mirror()} {suite} main\n" for suite in suites))
            apt += ["-o", f"Dir::Etc::SourceParts={sources}", "-o", f"Dir::State::Lists={lists}"]
            commands.append([*apt, "update"])
            apt += ["--target-release", f"{release}-backports"]
        commands.append([*apt, "install", "--download-only", "--reinstall", "--no-install-recommends", *names])
        for command in commands:
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            if done.returncode:
                pytest.skip(f"{', '.join(names)} can't be fetched: {done.stderr}")
        directory.mkdir()
        for package in Path(work, "archives").glob("*.deb"):
            shutil.move(package, directory)


def source_digest() -> str:
    """Return a hash of the package's source files and of the names and versions of its dependencies."""
    installed = Path(sysconfig.get_path("purelib"))
    digest = hashlib.sha256(" ".join([sys.version, *sorted(p.name for p in installed.glob("*.dist-info"))]).encode())
    for path in sorted(path for name in (*SOURCES, "packages") for path in (ROOT / name, *(ROOT / name).rglob("*"))):
        if path.is_file() and "__pycache__" not in path.parts:
            digest.update(f"{path}\0".encode() + path.read_bytes())
    return digest.hexdigest()[:16]
