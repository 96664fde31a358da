"""Lab nodes that run Debian 13, and the Pacekeeper package built on such a node.

debootstrap creates the nodes' root filesystem on first use. It is cached outside the checkout, because CI uses fresh
clones.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import tomllib
from functools import cache
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.networkd_node import NetworkdNode
from lab.namespaces.systemd_node import BARE
from tests.lab import debian_package
from tests.run import ROOT

PACKAGES = (
    "systemd systemd-sysv dbus iproute2 procps kmod "  # a minimal server
    "python3-venv gcc libc6-dev "  # for ./run package
    "apache2 curl nfs-common fence-agents-ipmilan ipmitool openipmi "  # for the tutorial
    "postgresql nftables"  # for replicated PostgreSQL
)
_BOOTSTRAP = f"""\
mkdir -p "$1/etc/dpkg/dpkg.cfg.d"
echo force-unsafe-io >"$1/etc/dpkg/dpkg.cfg.d/lab"
debootstrap --variant=minbase trixie "$1" "$2"
printf '#!/bin/sh\\nexit 101\\n' | install /dev/stdin "$1/usr/sbin/policy-rc.d"
mount -t proc -o ro proc "$1/proc"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
unset TMPDIR
chroot "$1" apt-get install -qq --no-install-recommends {PACKAGES}
chroot "$1" apt-get clean
"""


class Debian13Node(NetworkdNode):
    """A node with Debian 13's systemd, Python and `PACKAGES`."""

    @classmethod
    def image(cls) -> Path:
        return root_filesystem()


@cache
def root_filesystem() -> Path:
    """Return the cached root filesystem, creating it if necessary. Skip the test if the host cannot create it."""
    directory = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "pacekeeper")
    root = directory / f"debian-13-{hashlib.sha256(_BOOTSTRAP.encode()).hexdigest()[:8]}"
    directory.mkdir(parents=True, exist_ok=True)
    with (directory / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            if not (shutil.which("debootstrap") and (mirror := debian_package.mirror())):
                pytest.skip("needs debootstrap, and a Debian mirror in the apt sources")
            unfinished = directory / "unfinished"
            shutil.rmtree(unfinished, ignore_errors=True)
            isolated = ["unshare", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"]
            subprocess.run([*isolated, "sh", "-ec", _BOOTSTRAP, "sh", unfinished, mirror], check=True, umask=0o022)
            unfinished.rename(root)
    return root


@cache
def package() -> Path:
    """Return the package of this checkout, built with `./run package` on Debian 13."""
    return debian_package.kept(f"{debian_package.source_digest()}-debian-13", _build_package)


def _build_package(directory: Path) -> None:
    with Lab.create(["builder"], Debian13Node) as lab:
        _download_wheels(lab.directory / "wheels")
        source = lab.directory / "source"
        source.mkdir()
        files = (*debian_package.SOURCES, "run", "packages", "CHANGELOG.md")
        subprocess.run(["cp", "-R", "--parents", *files, source], cwd=ROOT, check=True)
        builder = lab["builder"]
        builder.install_units(BARE)
        builder.boot()
        lab.wait_for("the builder has booted", builder.has_booted)
        offline = {"PATH": "/usr/sbin:/usr/bin", "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": "/lab/wheels"}
        builder.run(["/lab/source/run", "package"], env=offline)
        shutil.move(source / "dist", directory)


def _download_wheels(directory: Path) -> None:
    """Download the Python dependencies, because lab nodes cannot reach a package index."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    wanted = ["setuptools", *project["dependencies"], *project["optional-dependencies"]["console"]]
    options = ["--quiet", "--python-version=3.13", "--only-binary=:all:", f"--constraint={ROOT}/constraints.txt"]
    subprocess.run([sys.executable, "-m", "pip", "download", *options, "--dest", directory, *wanted], check=True)
