"""Assembles the files that the Debian package and the RPM have in common.

A package contains a virtual environment in /usr/lib/pacekeeper that uses the distribution's interpreter. Bytecode is
compiled at build time.
"""

from __future__ import annotations

import compileall
import hashlib
import os
import re
import shutil
import sys
import time
from collections.abc import Iterator, Mapping
from importlib.metadata import Distribution, PackageNotFoundError, distribution
from pathlib import Path
from py_compile import PycInvalidationMode

from ipc.system.linux_distribution import Family
from ipc.system.programs import ProgramError, run_program
from manage.installation.commands import COMMANDS, WARM_TOOLS
from manage.installation.system import cib_schemas, man_pages
from manage.installation.system.installed_paths import OWN_GRAMMARS, SHARED
from manage.installation.system.system_files import mode_of, settings, units

NAME = "pacekeeper"
HOME = Path("/usr/lib/pacekeeper")
DOCUMENTS = Path("/usr/share/doc") / NAME
ANSIBLE_ROLE = Path("/usr/share/ansible/roles") / NAME
SOURCES = Path(__file__).parent
PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"
INTERPRETER = Path(sys.executable).resolve()
"""The package uses the interpreter at this path, which must be the same on the nodes."""
IS_PYTHON_PACKAGED = INTERPRETER.is_relative_to("/usr/bin")
"""Whether the package manager provides the interpreter. Otherwise, `require_python` in steps.sh checks for it."""
_PROGRAMS = HOME / "current/bin"
_ELF = b"\x7fELF"


class Contents:
    """A package's file tree in `root`. The virtual environment stays in `files` until `lay_out` moves it there."""

    def __init__(self, root: Path) -> None:
        self.root, self.files = root, root.with_name("environment")
        self.changed_at = int(_git("log", "-1", "--format=%ct") or time.time())
        self.version = _version(self.changed_at)
        _copy_environment(self.files)
        man_pages.write(self.files / SHARED / "man")
        cib_schemas.write(self.files / OWN_GRAMMARS)
        self.folder = f"{self.version}-{_digest(self.files)[:10]}"
        """The name of this build's directory in `versions` on an installed machine."""
        self.glibc = _glibc_needed(self.files)
        _add_interpreter(self.files, HOME / "versions" / self.folder)
        _compile(self.files, HOME / "versions" / self.folder, self.changed_at)

    def lay_out(self, environment: Path, directory_of_units: Path, family: Family) -> list[Path]:
        """Put all files in their final locations, and return the configuration files that an administrator may edit."""
        self.below(environment).parent.mkdir(parents=True)
        self.files = self.files.rename(self.below(environment))
        self.below(HOME / "bin").symlink_to(_PROGRAMS.relative_to(HOME))
        for link in (DOCUMENTS / "manual", Path("/usr/share", NAME, "alerts"), Path("/usr/share", NAME, "monitoring")):
            self.below(link).parent.mkdir(parents=True, exist_ok=True)
            self.below(link).symlink_to(os.path.relpath(HOME / "current" / SHARED / NAME / link.name, link.parent))
        for sample in sorted(SOURCES.parent.glob("examples/heartbeat/*")):
            self.write(DOCUMENTS / sample.name, sample.read_text(encoding="utf-8"))
        changeable = settings(_PROGRAMS, family)
        for path, text in (changeable | units(directory_of_units, _PROGRAMS)).items():
            self.write(path, text)
        for service in sorted(SOURCES.glob("firewalld/*.xml")):
            self.write(Path("/usr/lib/firewalld/services", service.name), service.read_text(encoding="utf-8"))
        for file in sorted(SOURCES.glob(f"ansible/{NAME}/*/*.*")):
            self.write(ANSIBLE_ROLE / file.parent.name / file.name, file.read_text(encoding="utf-8"))
        return list(changeable)

    def filled(self, template: Path, values: Mapping[str, str]) -> str:
        """Return a template with each `@NAME@` replaced by a common value or by an entry of `values`."""
        known = {"VERSION": self.version, "FOLDER": self.folder, "PYTHON": PYTHON, "GLIBC": self.glibc, **values}
        known["INTERPRETER"] = str(INTERPRETER)
        return re.sub("@([A-Z]+)@", lambda match: known[match[1]], template.read_text(encoding="utf-8"))

    def steps(self) -> str:
        """Return the shell functions that the installation scripts share."""
        return self.filled(SOURCES / "steps.sh", {})

    def environment_of_tools(self) -> dict[str, str]:
        """Return the environment variables for the packaging tools, with a fixed timestamp for reproducible builds."""
        return {**os.environ, "SOURCE_DATE_EPOCH": str(self.changed_at)}

    def below(self, path: Path) -> Path:
        """Return the location of an absolute path in the package's file tree."""
        return self.root / path.relative_to("/")

    def write(self, path: Path, text: str) -> None:
        """Add a file to the package, and make it executable if it is a script."""
        place = self.below(path)
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_text(text, encoding="utf-8")
        place.chmod(mode_of(text))


def bundled_packages() -> str:
    """Return the name and version of each bundled third-party package, one per line."""
    return "".join(f"{each.name} {each.version}\n" for each in _needed() if each.name != NAME)


def changes() -> str:
    """Return the text of the changelog."""
    return (SOURCES.parent / "CHANGELOG.md").read_text(encoding="utf-8")


def _git(*arguments: str) -> str:
    """Return the output of a git command, or an empty string outside a git checkout."""
    try:
        return run_program(["git", "-C", SOURCES, *arguments]).output.strip()
    except ProgramError:
        return ""


def _version(changed_at: int) -> str:
    """Return a package version that sorts by commit time. Uncommitted changes sort after their commit."""
    released = distribution(NAME).version
    commit = _git("rev-parse", "--short=8", "HEAD")
    if not commit:
        return released
    stamp = time.strftime("%Y%m%d.%H%M%S", time.gmtime(changed_at))
    changes = f".{int(time.time())}" if _git("status", "--porcelain", "--untracked-files=no") else ""
    return f"{released}+{stamp}{changes}.{commit}"


def _needed() -> Iterator[Distribution]:
    """Yield Pacekeeper and all its dependencies, including those of the web console."""
    waiting, found = [NAME], set[str]()
    while waiting:
        name = re.sub(r"[-_.]+", "-", waiting.pop()).lower()
        if name in found:
            continue
        found.add(name)
        try:
            package = distribution(name)
        except PackageNotFoundError:  # required only on another platform or an older Python
            continue
        yield package
        required = [line for line in package.requires or () if "extra ==" not in line or _is_of_console(package, line)]
        waiting += [match[0] for line in required if (match := re.match(r"[\w.-]+", line))]


def _is_of_console(package: Distribution, requirement: str) -> bool:
    return package.name == NAME and re.search(r"""extra == ['"]console['"]""", requirement) is not None


def _copy_environment(files: Path) -> None:
    """Copy the installed Python packages and Pacekeeper's commands to `files`."""
    prefix = Path(sys.prefix)
    for package in _needed():
        for file in package.files or ():
            path = Path(os.path.normpath(file.locate()))
            place = path.relative_to(prefix)
            if place.parts[0] == "lib64":  # On Fedora and SUSE, lib64 is a link to lib.
                place = Path("lib", *place.parts[1:])
            if "__pycache__" in place.parts or (place.parts[0] == "bin" and path.name not in {NAME, *COMMANDS}):
                continue
            if place.name in ("RECORD", "INSTALLER", "REQUESTED", "direct_url.json") and package.name != NAME:
                continue
            (files / place).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(path, files / place)
    for name in WARM_TOOLS:
        if (files / "bin" / name).read_bytes()[:4] != _ELF:
            compiler = "Debian: gcc libc6-dev; Fedora, RHEL, SUSE: gcc"
            sys.exit(f"run: a C compiler is needed ({compiler}), then remove {prefix}/.installed*")


def _digest(files: Path) -> str:
    digest = hashlib.sha256()
    for path in sorted(path for path in files.rglob("*") if path.is_file()):
        digest.update(f"{path.relative_to(files)}\0".encode() + path.read_bytes())
    return digest.hexdigest()


def _glibc_needed(files: Path) -> str:
    """Return the newest glibc version that a bundled binary requires."""
    contents = (path.read_bytes() for path in files.rglob("*") if path.is_file())
    named = (re.findall(rb"\0GLIBC_2\.(\d+)", data) for data in contents if data.startswith(_ELF))
    return f"2.{max(int(minor) for minors in named for minor in minors)}"


def _add_interpreter(files: Path, place: Path) -> None:
    """Turn `files` into a virtual environment, and point the `pacekeeper` script at its interpreter."""
    (files / "bin/python3").symlink_to(INTERPRETER)
    settings_of_python = f"home = {INTERPRETER.parent}\ninclude-system-site-packages = false\n"
    (files / "pyvenv.cfg").write_text(f"{settings_of_python}version = {sys.version.split()[0]}\n", encoding="utf-8")
    script = files / "bin" / NAME
    _, _, rest = script.read_text(encoding="utf-8").partition("\n")
    script.write_text(f"#!{place}/bin/python3\n{rest}", encoding="utf-8")


def _compile(files: Path, place: Path, changed_at: int) -> None:
    """Compile the bytecode. Set the sources' timestamps first, because the bytecode records them."""
    for path in files.rglob("*"):
        os.utime(path, (changed_at, changed_at), follow_symlinks=False)
    compileall.compile_dir(
        files / "lib", quiet=2, stripdir=str(files), prependdir=str(place),
        invalidation_mode=PycInvalidationMode.TIMESTAMP,
    )  # fmt: skip
