"""Lab nodes that run Debian 13, and the Pacekeeper package built on such a node."""

import shutil
import subprocess
import sys
import tomllib
from functools import cache
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.testbed.networkd_node import NetworkdNode
from tests.drivers.testbed.systemd_node import BARE
from tests.lab import debian_package
from tests.roots import images
from tests.run import ROOT

PACKAGES = (
    "systemd systemd-sysv dbus iproute2 procps kmod "  # a minimal server
    "python3-venv gcc libc6-dev "  # for ./run package
    "apache2 curl nfs-common fence-agents-ipmilan ipmitool openipmi "  # for the tutorial
    "openssh-server "  # for Ansible
    "postgresql nftables"  # for replicated PostgreSQL
)


class Debian13Node(NetworkdNode):
    """A node with Debian 13's systemd and `PACKAGES`."""

    @classmethod
    def image(cls) -> Path:
        return root_filesystem()


@cache
def root_filesystem() -> Path:
    """Return the cached root filesystem, creating it if necessary. Skip the test if the host cannot create it."""
    try:
        return images.image(13, PACKAGES)
    except images.CannotBootstrap as error:
        pytest.skip(str(error))


@cache
def package() -> Path:
    """Return the package of this checkout, built with `./run package` on Debian 13."""
    return debian_package.kept(f"{debian_package.source_digest()}-debian-13", _build_package)


def _build_package(directory: Path) -> None:
    with Lab.create(["builder"], Debian13Node) as lab:
        project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
        download_wheels(lab, "setuptools", *project["dependencies"], *project["optional-dependencies"]["console"])
        source = lab.directory / "source"
        source.mkdir()
        files = (*debian_package.SOURCES, "run", "packages", "CHANGELOG.md")
        subprocess.run(["cp", "-R", "--parents", *files, source], cwd=ROOT, check=True)
        builder = lab["builder"]
        builder.install_units(BARE)
        builder.boot()
        lab.wait_for("the builder has booted", builder.has_booted)
        offline = {
            "PYTHON": str(Path(sys.executable).resolve()),
            "PATH": "/usr/sbin:/usr/bin",
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": "/lab/wheels",
        }
        builder.run(["/lab/source/run", "package"], env=offline)
        shutil.move(source / "dist", directory)


def download_wheels(lab: Lab, *wanted: str) -> None:
    """Download Python packages to /lab/wheels, because lab nodes cannot reach a package index."""
    directory = lab.directory / "wheels"
    options = ["--quiet", "--only-binary=:all:", f"--constraint={ROOT}/constraints.txt"]
    subprocess.run([sys.executable, "-m", "pip", "download", *options, "--dest", directory, *wanted], check=True)
