"""Install released versions from the Git history, for compatibility tests.

Each release gets its own virtual environment, with the distribution's Python, as on a node that runs the release. The
environments share one copy of the third-party packages.
"""

import subprocess
import tempfile
import tomllib
from pathlib import Path

from ipc.files.descriptors import exclusive_lock

ROOT = Path(__file__).parents[2]
DISTRIBUTION_PYTHON = "/usr/bin/python3"
RELEASED = "263b8de69191cb0099d870a271eba0b43cc44d9d"
"""Release 1.2, the only release whose nodes and programs are supported."""
RELEASES = (
    "729425fa3c2e7d5a4962224b06687727aa30ea0c",
    "42f2854590005a9fc2f9ae8e6bc7e2f031c832cd",
    "aa54cb9076def7bda0c2acdc9e5300233c6e404b",
    "6b56b6b01a830774c5da50d25297422980407d9b",
    "e4d20ff0675a77214e7f82062e2ad5b773d2a189",
    RELEASED,
)
"""The releases whose stored data must still open, oldest first."""
RELEASE_1_1 = RELEASES[4]


class NotInHistory(Exception):
    """The commit cannot be extracted from this checkout."""


def take_out(commit: str, target: Path) -> None:
    """Unpack the files of a commit. Raises NotInHistory: in a source archive, for instance, or a shallow clone."""
    command = ["git", "-c", f"safe.directory={ROOT}", "-C", str(ROOT), "archive", "--format=tar", commit]
    try:
        archive = subprocess.run(command, capture_output=True, check=True).stdout
    except FileNotFoundError as error:
        raise NotInHistory("git is missing") from error
    except subprocess.CalledProcessError as error:
        raise NotInHistory(error.stderr.decode(errors="replace").strip()) from error
    target.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "--extract", "--directory", str(target)], input=archive, check=True)


def libraries() -> Path:
    """Return a cached virtual environment of the distribution's Python, with the libraries that release 1.2 pins."""
    prefix = ROOT / "build/released-libraries"
    prefix.parent.mkdir(exist_ok=True)
    with exclusive_lock(prefix.parent), tempfile.TemporaryDirectory() as name:
        if not (prefix / "complete").exists():
            take_out(RELEASED, Path(name))
            project = tomllib.loads(Path(name, "pyproject.toml").read_text())["project"]
            wanted = ["setuptools", *project["dependencies"], *project["optional-dependencies"]["console"]]
            subprocess.run([DISTRIBUTION_PYTHON, "-m", "venv", "--clear", prefix], check=True)
            pip = [prefix / "bin/python", "-m", "pip", "install", "--quiet", f"--constraint={name}/constraints.txt"]
            subprocess.run([*pip, *wanted], check=True)
            (prefix / "complete").touch()
    return prefix


def install(source: Path, target: Path, model: Path) -> Path:
    """Install a source tree in a new virtual environment and return the directory of its commands.

    The environment has the interpreter and the third-party packages of the environment `model`.
    """
    subprocess.run([(model / "bin/python").resolve(), "-m", "venv", "--without-pip", target], check=True)
    (shared,) = model.glob("lib/python*/site-packages")
    packages = target / shared.relative_to(model)
    commands = target / "bin"
    for each in shared.iterdir():
        if "pacekeeper-" not in each.name and not (source / each.name).is_dir():
            (packages / each.name).symlink_to(each)
    options = ["--quiet", "--no-index", "--no-deps", "--no-build-isolation", "--no-compile"]
    subprocess.run([commands / "python", "-I", "-m", "pip", "install", *options, source], check=True)
    return commands


def make(directory: Path, commit: str = RELEASED) -> Path:
    """Install a release in an empty directory and return its command directory. Raises NotInHistory."""
    source = directory / "source"
    source.mkdir()
    take_out(commit, source)
    return install(source, directory / "released", libraries())
