"""Builds the package for Debian and Ubuntu. See deb-control(5) and deb-triggers(5)."""

from __future__ import annotations

import gzip
import hashlib
import re
import shutil
import sys
import time
from pathlib import Path

from contents import DOCUMENTS, HOME, IS_PYTHON_PACKAGED, NAME, PYTHON, Contents, bundled_packages, changes

from ipc.system.linux_distribution import DEBIAN
from ipc.system.programs import run_program
from manage.installation.system import system_setup

SOURCES = Path(__file__).parent


def build(scratch: Path, target: Path) -> Path:
    """Build the package in `target` and return its path."""
    if shutil.which("dpkg-deb") is None:
        sys.exit("run: a Debian package requires dpkg-deb. For Fedora, RHEL and SUSE, run './run package --rpm'")
    contents = Contents(scratch / "root")
    changeable = contents.lay_out(HOME / "packaged", Path("/lib/systemd/system"), DEBIAN)
    for directory, mode in system_setup.DIRECTORIES.items():
        contents.below(directory).mkdir(parents=True)
        contents.below(directory).chmod(mode)
    _add_documents(contents)
    _add_control(contents, changeable)
    command = ["dpkg-deb", "--root-owner-group", "-Zgzip", "-z1", "--build", contents.root, target]
    made = run_program(command, env=contents.environment_of_tools() | {"LC_ALL": "C"}).output
    return Path(re.findall(r"'([^']*\.deb)'", made)[0])


def _add_documents(contents: Contents) -> None:
    contents.write(DOCUMENTS / "copyright", contents.filled(SOURCES / "copyright", {}) + bundled_packages())
    contents.write(Path("/usr/share/lintian/overrides") / NAME, contents.filled(SOURCES / "lintian-overrides", {}))
    date = time.strftime("%a, %d %b %Y %H:%M:%S +0000", time.gmtime(contents.changed_at))
    maintainer = re.findall(r"(?m)^Maintainer: (.*)", (SOURCES / "control").read_text(encoding="utf-8"))[0]
    entry = f"{NAME} ({contents.version}) stable; urgency=medium\n\n  * See changelog.gz.\n\n -- {maintainer}  {date}\n"
    for name, text in (("changelog.Debian.gz", entry), ("changelog.gz", changes())):
        contents.below(DOCUMENTS / name).write_bytes(gzip.compress(text.encode(), mtime=0))


def _add_control(contents: Contents, changeable: list[Path]) -> None:
    files = sorted(path for path in contents.root.rglob("*") if path.is_file() and not path.is_symlink())
    sums = [f"{hashlib.md5(path.read_bytes()).hexdigest()}  {path.relative_to(contents.root)}\n" for path in files]
    architecture = run_program(["dpkg", "--print-architecture"]).output
    values = {
        "DEPENDENCY": f"{PYTHON}, " if IS_PYTHON_PACKAGED else "",
        "ARCHITECTURE": architecture.strip(),
        "SIZE": str(sum(path.stat().st_size for path in files) // 1024),
        "STEPS": contents.steps(),
    }
    for name in ("control", "triggers", "preinst", "postinst", "prerm", "postrm"):
        contents.write(Path("/DEBIAN") / name, contents.filled(SOURCES / name, values))
    contents.write(Path("/DEBIAN/md5sums"), "".join(sums))
    contents.write(Path("/DEBIAN/conffiles"), "".join(f"{path}\n" for path in changeable))
