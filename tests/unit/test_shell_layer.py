"""The shell's levels only parse, ask and print. Procedures in `manage` run commands and control services."""

import ast

import pytest

from tests.run import ROOT

RUNNERS = {
    "run_on", "run_everywhere", "run_process", "through_cluster", "over_ssh", "put_file", "change_file",
    "systemctl", "run_program", "subprocess",
    "service_control", "node_service_control", "remoted_control",
}  # fmt: skip
ALLOWED = {("configure_load_save.py", "run_program")}
"""`configure filter` pipes text through the user's own command."""


def runners_in(source):
    """Return the `RUNNERS` that a module imports, also on demand, or reaches as an attribute."""
    names = []
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.alias(name) | ast.ImportFrom(name) | ast.Attribute(attr=name):
                names += name.split(".")
            case ast.Call(ast.Name("on_demand"), [ast.Constant(name)]):
                names += name.split(".")
    return RUNNERS.intersection(names)


@pytest.mark.parametrize(
    "source",
    ["from a import run_on as b", "from subprocess import run", "a.systemctl()", "on_demand('a.service_control')"],
)
def test_each_way_to_reach_a_runner_is_detected(source):
    assert runners_in(source)


def test_no_level_runs_commands_or_controls_services():
    sources = {path: path.read_text() for path in (ROOT / "crmsh/levels").rglob("*.py")}
    suspects = (path for path, text in sources.items() if any(name in text for name in RUNNERS))
    assert {(path.name, name) for path in suspects for name in runners_in(sources[path])} == ALLOWED
