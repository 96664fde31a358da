"""Builds the command launchers and records the build identifier. Everything else is in pyproject.toml."""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from setuptools import find_packages, setup
from setuptools.command.bdist_wheel import bdist_wheel, get_platform
from setuptools.command.build_py import build_py

from distutils.command.build_scripts import build_scripts  # isort: skip - provided by setuptools

sys.path.insert(0, str(Path(__file__).parent))
from ipc.version import BUILD
from manage.installation.commands import COMMANDS, WARM_TOOLS

SCRIPT, SHELL, C = "crmsh/warm/pacekeeper", "crmsh/warm/launcher.sh", "crmsh/warm/launcher.c"


class Modules(build_py):
    """Copies the packages and writes the build identifier into `ipc.version`."""

    def run(self) -> None:
        if self.editable_mode:
            return
        # An earlier build in this checkout may have left modules that no longer exist.
        shutil.rmtree(self.build_lib, ignore_errors=True)
        super().run()
        version = Path(self.build_lib, "ipc/version.py")
        build = clean_commit() or source_digest(Path(self.build_lib))
        version.write_text(version.read_text().replace(f'BUILD = "{BUILD}"', f'BUILD = "{build}"'))


class Commands(build_scripts):
    """Installs a launcher under each command's name: compiled if there is a C compiler, otherwise a shell script."""

    is_compiled = False

    def run(self) -> None:
        super().run()
        directory = Path(self.build_dir)
        for name in COMMANDS:
            shutil.copy(SHELL, directory / name)
            (directory / name).chmod(0o755)
        program = Path(self.get_finalized_command("build").build_temp) / "launcher"
        self.is_compiled = compile_launcher(program)
        if self.is_compiled:
            for name in WARM_TOOLS:
                shutil.copy(program, directory / name)

    def get_source_files(self) -> list[str]:
        return [*super().get_source_files(), SHELL, C]


class Wheel(bdist_wheel):
    """Marks the wheel as platform-specific if it contains compiled launchers."""

    def get_tag(self) -> tuple[str, str, str]:
        python, abi, platform = super().get_tag()
        if self.get_finalized_command("build_scripts").is_compiled:
            platform = get_platform(None)
        return python, abi, platform


def compile_launcher(program: Path) -> bool:
    """Compile the launcher, and return whether that succeeded."""
    program.parent.mkdir(parents=True, exist_ok=True)
    try:
        return subprocess.run(["cc", "-O2", "-s", "-o", program, C], check=False).returncode == 0
    except FileNotFoundError:
        return False


def clean_commit() -> str:
    """Return the abbreviated commit, or an empty string if the sources are modified or not in git.

    PACEKEEPER_CHECKOUT names the checkout when the build runs in a copy of it.
    """
    checkout = Path(os.environ.get("PACEKEEPER_CHECKOUT", "."))
    if not (checkout / ".git").exists():
        return ""
    try:
        if subprocess.check_output(["git", "status", "--porcelain", *find_packages()], cwd=checkout):
            return ""
        return subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=checkout, text=True)[:8]
    except FileNotFoundError, subprocess.CalledProcessError:
        return ""


def source_digest(directory: Path) -> str:
    """Return an identifier for sources that no commit describes."""
    digest = hashlib.sha256()
    for path in sorted(path for path in directory.rglob("*") if path.is_file()):
        digest.update(f"{path.relative_to(directory)}\0".encode() + path.read_bytes())
    return f"src{digest.hexdigest()[:8]}"


setup(scripts=[SCRIPT], cmdclass={"build_py": Modules, "build_scripts": Commands, "bdist_wheel": Wheel})
