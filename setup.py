"""Makes the commands: programs where there is a C compiler, shell scripts elsewhere. All else is in pyproject.toml."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

from setuptools import setup
from setuptools.command.bdist_wheel import bdist_wheel, get_platform

from distutils.command.build_scripts import build_scripts  # isort: skip - setuptools brings it along

sys.path.insert(0, str(Path(__file__).parent))
from host.commands import CARRIED_OUT, COMMANDS

SCRIPT, SHELL, C = "crmsh/warm/pacekeeper", "crmsh/warm/launcher.sh", "crmsh/warm/launcher.c"


class Commands(build_scripts):
    """The script that runs a command, and under each command's name a launcher for it."""

    is_compiled = False

    def run(self) -> None:
        super().run()
        directory = Path(self.build_dir)
        for name in COMMANDS:
            shutil.copy(SHELL, directory / name)
            (directory / name).chmod(0o755)
        program = Path(self.get_finalized_command("build").build_temp) / "launcher"
        self.is_compiled = compiled(program)
        if self.is_compiled:
            for name in CARRIED_OUT:
                shutil.copy(program, directory / name)

    def get_source_files(self) -> list[str]:
        return [*super().get_source_files(), SHELL, C]


class Wheel(bdist_wheel):
    """For any Python, and for any machine unless programs are in it."""

    def get_tag(self) -> tuple[str, str, str]:
        python, abi, platform = super().get_tag()
        if self.get_finalized_command("build_scripts").is_compiled:
            platform = get_platform(None)
        return python, abi, platform


def compiled(program: Path) -> bool:
    """Make the launcher, if this machine can."""
    program.parent.mkdir(parents=True, exist_ok=True)
    try:
        return subprocess.run(["cc", "-O2", "-s", "-o", program, C], check=False).returncode == 0
    except FileNotFoundError:
        return False


setup(scripts=[SCRIPT], cmdclass={"build_scripts": Commands, "bdist_wheel": Wheel})
