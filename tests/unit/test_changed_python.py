"""Installed commands and `./run` with the interpreters that installers and distribution upgrades leave behind."""

import os
import re
import shutil
import subprocess
import sys
import venv

import pytest

from tests.run import ROOT

WARM = ROOT / "crmsh/warm"
CURRENT = f"3.{sys.version_info.minor}"
FAKE_PYTHON = """\
#!/bin/sh
case $* in
*realpath*) readlink -f "$0" ;;
*'print('*) echo {version} ;;
'-m venv '*) mkdir -p "$3/bin"; ln -s "$0" "$3/bin/python"; echo 'version = {version}.2' >"$3/pyvenv.cfg" ;;
esac
"""


def run(*command, **variables):
    return subprocess.run(command, capture_output=True, text=True, check=False, env={"PATH": os.defpath, **variables})


def write_program(path, text):
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture(scope="module", params=["shell", "compiled"])
def launcher(request, tmp_path_factory):
    program = tmp_path_factory.mktemp("launcher") / "crm_node"
    if request.param == "shell":
        write_program(program, (WARM / "launcher.sh").read_text())
    elif shutil.which("cc"):
        subprocess.run(["cc", "-o", program, WARM / "launcher.c"], check=True)
    else:
        pytest.skip("there is no C compiler (Debian: gcc, libc6-dev)")
    return program


@pytest.mark.parametrize(
    ("directory", "line"), [("pip", "#!{}"), ("pipx", "#!{} -E"), ("two words", "#!{} -E"), ("rpm", "#! {} -s")]
)
def test_launchers_accept_the_first_line_of_each_installer(launcher, tmp_path, directory, line):
    python = tmp_path / directory / "python3"
    python.parent.mkdir()
    python.symlink_to(sys.executable)
    write_program(tmp_path / "pacekeeper", f"{line.format(python)}\nimport sys; print(*sys.argv[1:])")
    done = run(shutil.copy(launcher, tmp_path), "--name", PACEKEEPER_RUN_DIR=str(tmp_path))
    assert (done.stdout, done.stderr) == ("crm_node --name\n", "")


def test_launchers_refer_to_the_manual_if_the_interpreter_was_removed(launcher, tmp_path):
    (tmp_path / "python3.9").symlink_to(tmp_path / "removed")
    write_program(tmp_path / "pacekeeper", f"#!{tmp_path}/python3.9\n")
    done = run(shutil.copy(launcher, tmp_path), PACEKEEPER_RUN_DIR=str(tmp_path))
    assert done.returncode == 127
    assert f"crm_node: the Python interpreter {tmp_path}/python3.9 no longer exists" in done.stderr
    ((heading, page),) = re.findall(r"see '(.*)' in .*/manual/(.*)", done.stderr)
    assert f"## {heading}\n" in (ROOT / "docs/user" / page).read_text()


@pytest.mark.parametrize(
    ("file", "advice"),
    [
        ("pyvenv.cfg", "python" + CURRENT + " -m venv --clear {0}\n  {0}/bin/pip install .\n"),
        ("lib/python3.9/site-packages/uvicorn", "pip install '.[console]'\n"),
        ("pipx_metadata.json", "PIPX_HOME={0.parents[1]} pipx reinstall pacekeeper\n"),
        (".installed", "VENV={0} ./run setup\n"),
    ],
)
def test_installation_for_another_python_prints_the_repair_commands(tmp_path, file, advice):
    prefix = tmp_path / "venvs/pacekeeper"
    venv.create(prefix, symlinks=True)
    (prefix / "lib/python3.9/site-packages/pacekeeper-1.0.0.dist-info").mkdir(parents=True)
    (prefix / file).touch()
    done = run(prefix / "bin/python", "-I", WARM / "pacekeeper", "crm")
    assert done.returncode == 1
    assert f"installed for Python 3.9, but its interpreter is now Python {CURRENT}" in done.stderr
    assert done.stderr.endswith(advice.format(prefix))


@pytest.mark.slow
@pytest.mark.parametrize("kind", [(), ("dev",)], ids=["copy", "editable"])
@pytest.mark.parametrize("change", ["upgraded", "removed", "another chosen"])
def test_run_rebuilds_an_environment_whose_python_has_changed(tmp_path, kind, change):
    def set_up(python, *arguments):
        done = run(ROOT / "run", "setup", *arguments, VENV=str(tmp_path / "venv"), PYTHON=str(python))
        assert done.returncode == 0, done.stderr
        return re.findall("rebuilding|installing|editable(?=[)])", done.stderr)

    old = tmp_path / "python3"
    new = old if change == "upgraded" else tmp_path / "python3.16"
    write_program(old, FAKE_PYTHON.format(version="3.15"))
    first = set_up(old, *kind)
    write_program(new, FAKE_PYTHON.format(version="3.16"))
    if change == "removed":
        old.unlink()

    assert set_up(new) == ["rebuilding", *first]
    assert set_up(new) == []


@pytest.mark.slow
@pytest.mark.parametrize("has_environment", [False, True])
def test_run_skips_an_older_python_and_resolves_links(tmp_path, has_environment):
    first, second = tmp_path / "python3", tmp_path / "complete"
    variables = {"VENV": str(tmp_path / "venv"), "PATH": str(tmp_path / "bin")}
    (tmp_path / "bin").mkdir()
    for tool in ("dirname", "grep", "rm", "mkdir", "ln", "find", "sort", "xargs", "sha256sum", "cat", "readlink"):
        (tmp_path / "bin" / tool).symlink_to(shutil.which(tool))
    write_program(first, FAKE_PYTHON.format(version="3.15"))
    (tmp_path / "bin/python3").symlink_to(first)
    if has_environment:
        assert run(ROOT / "run", "setup", "dev", **variables).returncode == 0
    write_program(second, FAKE_PYTHON.format(version="3.15"))
    write_program(first, FAKE_PYTHON.format(version="3.15").replace("case $* in", "case $* in\n*3,?15*) exit 1 ;;"))
    (tmp_path / "bin/python3.15").symlink_to(second)

    done = run(ROOT / "run", "setup", "dev", **variables)

    assert done.returncode == 0, done.stderr
    assert (tmp_path / "venv/bin/python").resolve() == second
