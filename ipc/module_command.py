"""Builds the command line that runs one of our modules in a new process."""

import site
import sys
from pathlib import Path

_ROOT = Path(__file__).resolve().parent.parent


def module_command(module: str) -> tuple[list[str], dict[str, str]]:
    """Return the command and the additional environment variables that run `module`.

    An installed module runs in isolated mode (-I), so that neither PYTHONPATH nor a system package of the same name can
    shadow it. A source tree that is not installed is put on the path instead.
    """
    if any(_is_installed_in(Path(directory)) for directory in site.getsitepackages()):
        return [sys.executable, "-I", "-m", module], {}
    return [sys.executable, "-P", "-s", "-m", module], {"PYTHONPATH": str(_ROOT)}


def child_command(module: str) -> list[str]:
    """Return the command for a child that inherits this process's environment and isolation."""
    flags = ["-I"] if sys.flags.isolated else ["-P"] if sys.flags.safe_path else []
    return [sys.executable, *flags, "-m", module]


def _is_installed_in(site_packages: Path) -> bool:
    editable = (Path(file.read_text().strip()) for file in site_packages.glob("__editable__.pacekeeper-*.pth"))
    return site_packages.resolve() == _ROOT or any(directory.resolve() == _ROOT for directory in editable)
