"""Installs a Pacekeeper package on lab nodes, which share one unpacked copy of its Python libraries.

Unpacking these thousands of files costs several CPU seconds per node, so a node gets hard links instead. dpkg still
records them, unpacks all other files and runs the package's scripts. A test may delete or replace a linked file, but
must not write to it.
"""

import fcntl
import shutil
import subprocess
from pathlib import Path

from lab.namespaces.node import Node

HOME = Path("usr/lib/pacekeeper")
LIBRARIES = HOME / "packaged/lib"
DPKG_OPTION = f"--path-exclude='/{LIBRARIES}/*'"
"""Prevents dpkg from replacing the links with the empty files of `outline`."""
_REGISTER_DIVERSIONS = """\
import sys
from manage.installation.system.command_links import PACKAGE, _aside, programs
with open("/var/lib/dpkg/diversions", "r+") as database:
    known = database.read().splitlines()
    for path in programs():
        if str(path) not in known and not path.name.startswith(tuple(sys.argv[1:])):
            print(path, _aside(path), PACKAGE, sep="\\n", file=database)
"""


def link_libraries(package: Path, node: Node) -> bool:
    """Link the libraries into a node that never had the package. Return false if that is not possible."""
    if node.file(str(HOME)).exists() or package.stat().st_dev != node.directory.stat().st_dev:
        return False
    node.run(["mkdir", "-p", f"/{LIBRARIES.parent}"])  # the overlay shows the host's writes only in a known directory
    subprocess.run(["cp", "-al", _unpacked(package) / "lib", node.file(str(LIBRARIES))], check=True)
    return True


def register_diversions(node: Node, *, keeps_corosync: bool) -> None:
    """Register the diversions that `init` or `join` is about to need, which saves about 90 runs of dpkg-divert."""
    node.run([f"/{HOME}/current/bin/python3", "-Ic", _REGISTER_DIVERSIONS, *["corosync"] * keeps_corosync])


def outline(package: Path) -> Path:
    """Return a copy of the package in which the library files are empty."""
    return _unpacked(package) / "outline.deb"


def _unpacked(package: Path) -> Path:
    directory = package.with_name("unpacked")
    with package.open("rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not directory.exists():
            begun = package.with_name("unpacking")
            shutil.rmtree(begun, ignore_errors=True)
            begun.mkdir()
            for command in (
                ["dpkg-deb", "--raw-extract", package, "root"],
                ["mv", f"root/{LIBRARIES}", "lib"],
                ["cp", "-a", "--attributes-only", "lib", f"root/{LIBRARIES}"],
                ["dpkg-deb", "-Znone", "--build", "root", "outline.deb"],
            ):
                subprocess.run(command, cwd=begun, check=True, stdout=subprocess.DEVNULL, umask=0o022)
            begun.rename(directory)
    return directory
