"""Install released versions from the Git history, for compatibility tests.

Each release gets its own virtual environment, which shares third-party packages with the running one.
"""

import subprocess
import sys
import sysconfig
import tomllib
import venv
from pathlib import Path

ROOT = Path(__file__).parents[2]
RELEASED = "729425fa3c2e7d5a4962224b06687727aa30ea0c"
"""The commit that was released first."""
EARLY_RELEASES = (RELEASED, "42f2854590005a9fc2f9ae8e6bc7e2f031c832cd")
"""The releases without remote nodes, private attributes and IPv6 links."""
RELEASES = (
    *EARLY_RELEASES,
    "aa54cb9076def7bda0c2acdc9e5300233c6e404b",
    "6b56b6b01a830774c5da50d25297422980407d9b",
    "e4d20ff0675a77214e7f82062e2ad5b773d2a189",
    "2e13244521f452fc770ac0df19eb9e2b34927909",
)
"""All released commits, oldest first."""
_STARTER = "#!{python} -I\nimport sys\nfrom {module} import {function}\nsys.exit({function}())\n"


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
    project = tomllib.loads((source / "pyproject.toml").read_text())
    scripts, commands = project["project"].get("scripts"), target / "bin"
    for each in Path(sysconfig.get_path("purelib")).iterdir():
        ours = "pacekeeper-" in each.name or (source / each.name).is_dir()
        if not ours and (each.suffix != ".pth" or scripts is None):
            (packages / each.name).symlink_to(each)
    if scripts is None:
        # Its setup.py makes the commands.
        options = ["--quiet", "--no-index", "--no-deps", "--no-build-isolation", "--no-compile"]
        subprocess.run([commands / "python", "-I", "-m", "pip", "install", *options, source], check=True)
        return commands
    for pattern in project["tool"]["setuptools"]["packages"]["find"]["include"]:
        name = pattern.removesuffix("*")
        (source / name).rename(packages / name)
    _describe(packages, project["project"]["version"], scripts)
    for name, place in scripts.items():
        module, _, function = place.partition(":")
        command = commands / name
        command.write_text(_STARTER.format(python=commands / "python", module=module, function=function))
        command.chmod(0o755)
    return commands


def _describe(packages: Path, version: str, scripts: dict[str, str]) -> None:
    """Write the package metadata, from which the executor finds the commands to provide to agents."""
    about = packages / f"pacekeeper-{version}.dist-info"
    about.mkdir()
    (about / "METADATA").write_text(f"Metadata-Version: 2.1\nName: pacekeeper\nVersion: {version}\n")
    lines = "".join(f"{name} = {place}\n" for name, place in scripts.items())
    (about / "entry_points.txt").write_text(f"[console_scripts]\n{lines}")


def make(directory: Path, commit: str = RELEASED) -> Path:
    """Install a release in an empty directory and return its command directory. Raises NotInHistory."""
    source = directory / "source"
    source.mkdir()
    take_out(commit, source)
    assert sys.prefix != sys.base_prefix, "the lab's commands are those of a virtual environment"
    return install(source, directory / "released")
