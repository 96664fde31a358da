"""Makes the Debian package of what is installed in this virtual environment: `./run package`.

The package has the environment's own layout below /usr/lib/pacekeeper, with Debian's interpreter. Python's compiled
files are made here and not on each machine.
"""

from __future__ import annotations

import compileall
import gzip
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from importlib.metadata import Distribution, PackageNotFoundError, distribution
from pathlib import Path

from host.commands import CARRIED_OUT, COMMANDS
from host.placing import grammars, machine, pages
from host.placing.installation import OWN_GRAMMARS, SHARED
from host.placing.system_files import mode_of, settings, units

NAME = "pacekeeper"
HOME = Path("/usr/lib/pacekeeper")
DOCUMENTS = Path("/usr/share/doc") / NAME
SOURCES = Path(__file__).parent
PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"
SCRIPTS = ("postinst", "prerm", "postrm")


def main() -> None:
    """Make the package in the directory that the first argument names, and print its path."""
    target = Path(sys.argv[1])
    if not Path("/usr/bin", PYTHON).exists():
        sys.exit(f"run: .venv has {PYTHON}, which is not this Debian's: remove .venv, and set PYTHON=/usr/bin/python3")
    changed_at = int(_git("log", "-1", "--format=%ct") or time.time())
    os.environ["SOURCE_DATE_EPOCH"] = str(
        changed_at
    )  # for dpkg-deb, and so that the same sources make the same package
    with tempfile.TemporaryDirectory() as directory:
        root = Path(directory) / "root"
        files = root / "usr/lib/pacekeeper/packaged"
        _copy_environment(files)
        pages.write(files / SHARED / "man")
        grammars.write(files / OWN_GRAMMARS)
        version = _version(changed_at)
        folder = f"{version}-{_digest(files)[:10]}"
        _add_interpreter(files, HOME / "versions" / folder)
        _add_system_files(root, version, changed_at)
        _compile(files, HOME / "versions" / folder, changed_at)
        _add_control(root, version, folder)
        target.mkdir(exist_ok=True)
        made = subprocess.run(
            ["dpkg-deb", "--root-owner-group", "-Zgzip", "-z1", "--build", root, target],
            check=True, capture_output=True, text=True,
        ).stdout  # fmt: skip
    print(re.findall(r"'([^']*\.deb)'", made)[0])  # noqa: T201 - the answer


def _git(*arguments: str) -> str:
    """What git says about this checkout; empty where there is none."""
    try:
        done = subprocess.run(["git", "-C", SOURCES, *arguments], capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return ""
    return done.stdout.strip()


def _version(changed_at: int) -> str:
    """Each later commit makes a later version; one with uncommitted changes is later still."""
    released = distribution(NAME).version
    commit = _git("rev-parse", "--short=8", "HEAD")
    if not commit:
        return released
    stamp = time.strftime("%Y%m%d.%H%M%S", time.gmtime(changed_at))
    changes = f".{int(time.time())}" if _git("status", "--porcelain", "--untracked-files=no") else ""
    return f"{released}+{stamp}{changes}.{commit}"


def _needed() -> Iterator[Distribution]:
    """Pacekeeper and all that it needs, the web console's packages included."""
    waiting, found = [NAME], set[str]()
    while waiting:
        name = re.sub(r"[-_.]+", "-", waiting.pop()).lower()
        if name in found:
            continue
        found.add(name)
        try:
            package = distribution(name)
        except PackageNotFoundError:  # needed elsewhere only: by another system, or an older Python
            continue
        yield package
        required = [line for line in package.requires or () if "extra ==" not in line or _is_of_console(package, line)]
        waiting += [match[0] for line in required if (match := re.match(r"[\w.-]+", line))]


def _is_of_console(package: Distribution, requirement: str) -> bool:
    return package.name == NAME and re.search(r"""extra == ['"]console['"]""", requirement) is not None


def _copy_environment(files: Path) -> None:
    """The packages as they are installed here, and our commands."""
    prefix = Path(sys.prefix)
    for package in _needed():
        for file in package.files or ():
            path = Path(os.path.normpath(file.locate()))
            place = path.relative_to(prefix)
            if "__pycache__" in place.parts or (place.parts[0] == "bin" and path.name not in {NAME, *COMMANDS}):
                continue
            if place.name in ("RECORD", "INSTALLER", "REQUESTED", "direct_url.json") and package.name != NAME:
                continue
            (files / place).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(path, files / place)
    for name in CARRIED_OUT:
        if (files / "bin" / name).read_bytes()[:4] != b"\x7fELF":
            sys.exit(
                "run: a C compiler is needed (Debian: apt-get install gcc libc6-dev), then remove .venv/.installed*"
            )


def _digest(files: Path) -> str:
    digest = hashlib.sha256()
    for path in sorted(path for path in files.rglob("*") if path.is_file()):
        digest.update(f"{path.relative_to(files)}\0".encode() + path.read_bytes())
    return digest.hexdigest()


def _add_interpreter(files: Path, place: Path) -> None:
    """What makes a folder an environment of its own; the script of all commands names its interpreter."""
    (files / "bin/python3").symlink_to(f"/usr/bin/{PYTHON}")
    settings_of_python = "home = /usr/bin\ninclude-system-site-packages = false\n"
    (files / "pyvenv.cfg").write_text(f"{settings_of_python}version = {sys.version.split()[0]}\n", encoding="utf-8")
    script = files / "bin" / NAME
    _, _, rest = script.read_text(encoding="utf-8").partition("\n")
    script.write_text(f"#!{place}/bin/python3\n{rest}", encoding="utf-8")


def _add_system_files(root: Path, version: str, changed_at: int) -> None:
    programs = HOME / "current/bin"
    for path, text in (settings(programs) | units(Path("/lib/systemd/system"), programs)).items():
        _write(root, path, text, mode_of(text))
    (root / "usr/lib/pacekeeper/bin").symlink_to("current/bin")
    for directory, mode in machine.DIRECTORIES.items():
        place = _below(root, directory)
        place.mkdir(parents=True)
        place.chmod(mode)
    licenses = "".join(f"{each.name} {each.version}\n" for each in _needed() if each.name != NAME)
    _write(root, DOCUMENTS / "copyright", _text("copyright").replace("@PYTHON@", PYTHON) + licenses)
    _write(root, Path("/usr/share/lintian/overrides") / NAME, _text("lintian-overrides"))
    date = time.strftime("%a, %d %b %Y %H:%M:%S +0000", time.gmtime(changed_at))
    maintainer = re.findall(r"^Maintainer: (.*)", _text("control"), re.MULTILINE)[0]
    entry = f"{NAME} ({version}) stable; urgency=medium\n\n  * See changelog.gz.\n\n -- {maintainer}  {date}\n"
    changes = (SOURCES.parent / "CHANGELOG.md").read_text(encoding="utf-8")
    for name, text in (("changelog.Debian.gz", entry), ("changelog.gz", changes)):
        _below(root, DOCUMENTS / name).write_bytes(gzip.compress(text.encode(), mtime=0))


def _compile(files: Path, place: Path, changed_at: int) -> None:
    """Python compares the time of a source with that in its compiled file: so they get theirs first."""
    for path in files.rglob("*"):
        os.utime(path, (changed_at, changed_at), follow_symlinks=False)
    compileall.compile_dir(
        files / "lib", quiet=2, workers=2, stripdir=str(files), prependdir=str(place),
        invalidation_mode=compileall.py_compile.PycInvalidationMode.TIMESTAMP,
    )  # fmt: skip


def _add_control(root: Path, version: str, folder: str) -> None:
    files = sorted(path for path in root.rglob("*") if path.is_file() and not path.is_symlink())
    sums = [f"{hashlib.md5(path.read_bytes()).hexdigest()}  {path.relative_to(root)}\n" for path in files]
    architecture = subprocess.run(["dpkg", "--print-architecture"], capture_output=True, text=True, check=True).stdout
    values = {
        "VERSION": version,
        "FOLDER": folder,
        "ARCHITECTURE": architecture.strip(),
        "SIZE": str(sum(path.stat().st_size for path in files) // 1024),
        "PYTHON": PYTHON,
    }
    for name in ("control", "triggers", *SCRIPTS):
        text = re.sub("@([A-Z]+)@", lambda match: values[match[1]], _text(name))
        _write(root, Path("/DEBIAN") / name, text, 0o755 if name in SCRIPTS else 0o644)
    _write(root, Path("/DEBIAN/md5sums"), "".join(sums))
    _write(root, Path("/DEBIAN/conffiles"), "".join(f"{path}\n" for path in settings(HOME)))


def _text(name: str) -> str:
    return (SOURCES / name).read_text(encoding="utf-8")


def _below(root: Path, path: Path) -> Path:
    return root / path.relative_to("/")


def _write(root: Path, path: Path, text: str, mode: int = 0o644) -> None:
    place = _below(root, path)
    place.parent.mkdir(parents=True, exist_ok=True)
    place.write_text(text, encoding="utf-8")
    place.chmod(mode)


if __name__ == "__main__":
    main()
