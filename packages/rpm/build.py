"""Builds the RPM for Fedora, RHEL and SUSE. rpmbuild only packs prepared files, so it can run on any distribution."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

from contents import (
    ANSIBLE_ROLE,
    DOCUMENTS,
    HOME,
    INTERPRETER,
    IS_PYTHON_PACKAGED,
    NAME,
    PYTHON,
    SOURCES,
    Contents,
    bundled_packages,
    changes,
)

from ipc.system.linux_distribution import FEDORA
from ipc.system.programs import run_program
from manage.installation.commands import COMMANDS
from manage.installation.system import pcs_wrapper
from manage.installation.system.compatibility_units import NAMES
from manage.installation.system.file_diversions import OWN_LIST
from manage.installation.system.installed_paths import COMPLETION, DAEMONS_PLACES, GRAMMARS, PAGES, PROGRAMS

_HERE = Path(__file__).parent
_UNITS = Path("/usr/lib/systemd/system")
_LICENSES = Path("/usr/share/licenses") / NAME
_POLICY = Path("/usr/share/selinux/packages/pacekeeper.cil")


def build(scratch: Path, target: Path) -> Path:
    """Build the package in `target` and return its path."""
    if shutil.which("rpmbuild") is None:
        sys.exit("run: rpmbuild is needed (Fedora, RHEL, SUSE: rpm-build; Debian, Ubuntu: rpm)")
    contents = Contents(scratch / "root")
    # rpm removes the old version's files only after %post, so each version needs its own directory.
    changeable = contents.lay_out(HOME / "packaged" / contents.folder, _UNITS, FEDORA)
    contents.write(HOME / "beside-others", contents.filled(_HERE / "beside-others", {"DIVERSIONS": str(OWN_LIST)}))
    contents.write(HOME / "label", contents.filled(_HERE / "label", {"POLICY": str(_POLICY)}))
    contents.write(_POLICY, contents.filled(_HERE / _POLICY.name, {}))
    contents.write(_LICENSES / "LICENSE", (SOURCES.parent / "LICENSE").read_text(encoding="utf-8"))
    contents.write(DOCUMENTS / "CHANGELOG.md", changes())
    values = {
        "RELEASE": f"1.{PYTHON.replace('python', 'py').replace('.', '')}",
        "DEPENDENCY": f"{INTERPRETER}, " if IS_PYTHON_PACKAGED else "",
        "STEPS": contents.steps().replace("%", "%%"),
        "DIVERSIONS": str(OWN_LIST),
        "SHARED": " ".join(map(str, _shared_with_others())),
        "BUNDLED": "".join(
            "Provides: bundled(python3dist({})) = {}\n".format(*line.lower().split())
            for line in bundled_packages().splitlines()
        ),
        "FILES": "\n".join(_files(contents, changeable)),
    }
    spec = scratch / f"{NAME}.spec"
    spec.write_text(contents.filled(_HERE / spec.name, values), encoding="utf-8")
    macros = {"_topdir": scratch / "top", "_rpmdir": scratch / "made", "laid_out": contents.root}
    command = ["rpmbuild", "-bb", "--quiet", *(f"--define={name} {value}" for name, value in macros.items()), str(spec)]
    done = run_program(command, check=False, env=contents.environment_of_tools())
    if done.code:
        sys.exit(f"run: rpmbuild has failed:\n{done.output}{done.errors}")
    (made,) = (scratch / "made").rglob("*.rpm")
    return Path(shutil.move(made, target / made.name))


def _shared_with_others() -> list[Path]:
    """Return the path prefixes that other packages may also own. Fedora uses /usr/bin instead of /usr/sbin."""
    names = [*COMMANDS, pcs_wrapper.PROGRAM.name]
    programs = [place / name for place in (PROGRAMS, Path("/usr/bin")) for name in names]
    units = [_UNITS / name for name in (*NAMES, "heartbeat.service")]
    pages = [PAGES / "man5/ha.cf", *(PAGES / "man8" / name for name in COMMANDS)]
    return sorted({*programs, *units, *pages, *DAEMONS_PLACES, GRAMMARS, COMPLETION})


def _files(contents: Contents, changeable: list[Path]) -> Iterator[str]:
    """Yield the entries of %files. %post creates the state directories, so that updates do not reset their modes."""
    whole = {HOME: "", ANSIBLE_ROLE: "", Path("/usr/share", NAME): "", _LICENSES: "%license ", DOCUMENTS: "%doc "}
    yield from (f"{kind}{path}" for path, kind in whole.items())
    yield f"%dir {_UNITS}/pacemaker.service.d"
    yield f"%dir {_UNITS}/sbd.service.d"
    for found in sorted(contents.root.rglob("*")):
        path = "/" / found.relative_to(contents.root)
        if not found.is_dir() and not any(map(path.is_relative_to, whole)):
            yield f"%config(noreplace) {path}" if path in changeable else str(path)
