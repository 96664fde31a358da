"""Installed commands and wheels, built with and without a C compiler."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
import time
import tomllib
import zipfile
from pathlib import Path

import pytest

from crmd.serving.listener import program_at
from ipc.version import RELEASE, VERSION
from manage.installation.commands import COMMANDS, WARM_TOOLS

ROOT = Path(__file__).parents[2]
INSTALLED = Path(sysconfig.get_path("scripts"))
WAIT_S = 120.0
SOURCES = ("pyproject.toml", "setup.py", "README.md", "LICENSE", "crmsh", "manage", "ipc")


installed = pytest.mark.skipif(
    not (INSTALLED / "pacekeeper").exists(), reason="the commands are not installed (./run setup)"
)


@installed
@pytest.mark.parametrize("command", ["crm", "crm_node", "crm_verify"])
def test_commands_ignore_pythonpath_and_the_working_directory(tmp_path: Path, command: str) -> None:
    for name in ("crmsh", "manage", "ipc", "re"):
        (tmp_path / f"{name}.py").write_text("raise SystemExit('this is another package')")
    (tmp_path / "link").symlink_to(INSTALLED / command)
    for program in (INSTALLED / command, tmp_path / "link"):
        done = subprocess.run(
            [program, "--version"], cwd=tmp_path, env={"PATH": os.defpath, "PYTHONPATH": str(tmp_path)},
            capture_output=True, text=True, check=False,
        )  # fmt: skip
        assert (done.returncode, done.stderr) == (0, "")
        assert "Pacekeeper" in done.stdout


@installed
def test_controller_identifies_a_command_by_its_name() -> None:
    """To the controller, which notes who changed the CIB."""
    with subprocess.Popen([INSTALLED / "crm"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as shell:
        end = time.monotonic() + WAIT_S
        while program_at(shell.pid) != "crm":
            assert time.monotonic() < end
            assert shell.poll() is None
            time.sleep(0.01)


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A part of the project, enough to make a wheel of."""
    place = tmp_path_factory.mktemp("sources")
    for name in SOURCES:
        copy = shutil.copytree if (ROOT / name).is_dir() else shutil.copy
        copy(ROOT / name, place / name)
    return place


def wheel(sources: Path, directory: Path, path: str) -> Path:
    """What pip makes before it installs, with the programs of `path` at hand."""
    program = f"from setuptools.build_meta import build_wheel; build_wheel({str(directory)!r})"
    subprocess.run([sys.executable, "-c", program], cwd=sources, env={"PATH": path}, capture_output=True, check=True)
    (made,) = directory.glob("*.whl")
    return made


def commands(made: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(made) as file:
        return {Path(name).name: file.read(name) for name in file.namelist() if ".data/scripts/" in name}


@pytest.mark.skipif(shutil.which("cc") is None, reason="there is no C compiler (Debian: gcc, libc6-dev)")
def test_wheel_with_compiled_launchers_is_platform_specific(sources: Path, tmp_path: Path) -> None:
    made = wheel(sources, tmp_path, os.environ["PATH"])
    assert made.name.endswith(f"-py3-none-linux_{os.uname().machine}.whl")
    found = commands(made)
    assert found.keys() == {"pacekeeper", *COMMANDS}
    assert {name for name, content in found.items() if content.startswith(b"\x7fELF")} == WARM_TOOLS.keys()
    assert str(sources).encode() not in b"".join(found.values()), "it is installed elsewhere"


def test_without_a_compiler_a_wheel_is_for_any_machine(sources: Path, tmp_path: Path) -> None:
    made = wheel(sources, tmp_path, "/nowhere")
    assert made.name.endswith("-py3-none-any.whl")
    found = commands(made)
    assert found.keys() == {"pacekeeper", *COMMANDS}
    assert found.pop("pacekeeper").startswith(b"#!python\n"), "which installers replace"
    assert {content.partition(b"\n")[0] for content in found.values()} == {b"#!/bin/sh"}


def test_console_extra_is_as_released():
    """pip does not remember extras, so a new requirement or minimum version belongs among the ordinary dependencies."""
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    assert extras["console"] == ["starlette>=0.40", "uvicorn>=0.30"]


@pytest.mark.skipif(shutil.which("git") is None, reason="git is not installed")
def test_the_version_identifies_the_commit_or_the_modified_sources(sources, tmp_path):
    checkout = shutil.copytree(sources, tmp_path / "checkout")
    shutil.copy(ROOT / ".gitignore", checkout)

    def git(*arguments):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        return subprocess.check_output(["git", *identity, *arguments], cwd=checkout, text=True)

    def built_version(name):
        with zipfile.ZipFile(wheel(checkout, tmp_path / name, os.environ["PATH"])) as file:
            exec(file.read("ipc/version.py"), names := {})
        return names["VERSION"]

    without_git = built_version("archive")
    git("init", "-q")
    git("add", ".")
    git("commit", "-qm", "Import")
    committed = built_version("committed")
    (checkout / "ipc/patched.py").write_text("")

    assert committed == f"{RELEASE}-{git('rev-parse', 'HEAD')[:8]}"
    assert len({VERSION, without_git, committed, built_version("modified")}) == 4
