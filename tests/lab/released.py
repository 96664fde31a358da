"""Install released versions from the Git history, for compatibility tests.

Each release gets its own virtual environment, which shares third-party packages with the running one.
"""

import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

ROOT = Path(__file__).parents[2]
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


def install(source: Path, target: Path) -> Path:
    """Install a source tree in a new virtual environment and return the directory of its commands."""
    venv.create(target, symlinks=True)
    packages = Path(sysconfig.get_path("purelib", vars={"base": str(target), "platbase": str(target)}))
    commands = target / "bin"
    for each in Path(sysconfig.get_path("purelib")).iterdir():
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
    assert sys.prefix != sys.base_prefix, "the lab's commands are those of a virtual environment"
    return install(source, directory / "released")
