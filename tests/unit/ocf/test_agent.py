"""Behaviour that the agent toolkit provides to every Python agent."""

import importlib
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest

from ocf import AGENTS, Dummy, Stateful, agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from tests.unit.ocf.call import call

ROOT = Path(__file__).parents[3]
SHIPPED = {name: importlib.import_module(f"ocf.{name}").AGENT for name in AGENTS}


def _start(given: Call) -> Exit:
    if given.text("mode") == "broken":
        fail(Exit.GENERIC, "it is <broken>")
    return Exit.OK


SAMPLE = Agent(
    name="Sample",
    version="1.0",
    short="a <sample>",
    long="long & text",
    parameters=(
        Parameter("mode", "mode", "How.", default="plain"),
        Parameter("size", "size", "How much.", kind="integer", default="5"),
        Parameter("fast", "fast", "Whether.", kind="boolean", default="no"),
        Parameter("name", "name", "Who.", required=True, unique=True),
    ),
    actions=(Action("start", 20), Action("monitor", 20, interval_s=10, depth=0), Action("meta-data", 5)),
    handlers={"start": _start, "monitor": lambda _: Exit.NOT_RUNNING},
)


def test_metadata_matches_the_declarations() -> None:
    root = ElementTree.fromstring(call(SAMPLE, "meta-data").output)
    assert root.get("name") == "Sample"
    parameters = {each.get("name"): each for each in root.iter("parameter")}
    assert (parameters["name"].get("required"), parameters["name"].get("unique")) == ("1", "1")
    content = parameters["size"].find("content")
    assert content is not None
    assert (content.get("type"), content.get("default")) == ("integer", "5")
    actions = {each.get("name"): each.attrib for each in root.iter("action")}
    assert actions["monitor"] == {"name": "monitor", "timeout": "20s", "interval": "10s", "depth": "0"}


def test_a_failure_is_an_exit_code_and_a_reason_on_standard_error() -> None:
    said = call(SAMPLE, "start", {"name": "x", "mode": "broken"}, OCF_EXIT_REASON_PREFIX="why:")
    assert (said.code, said.errors) == (Exit.GENERIC, "why:it is <broken>\n")


@pytest.mark.parametrize(
    ("parameters", "reason"),
    [
        ({}, "parameter name is required"),
        ({"name": "x", "size": "big"}, "parameter size: 'big' is not a whole number"),
        ({"name": "x", "fast": "perhaps"}, "parameter fast: 'perhaps' is not a boolean (true or false)"),
    ],
)
def test_wrong_parameters_are_refused_before_anything_is_done(parameters: dict[str, str], reason: str) -> None:
    for action in ("start", "validate-all"):
        said = call(SAMPLE, action, parameters)
        assert (said.code, said.errors) == (Exit.NOT_CONFIGURED, f"ocf-exit-reason:{reason}\n")


def _look(given: Call) -> Exit:
    return Exit.OK if given.flag("fast") or given.number("size") > 5 else Exit.NOT_RUNNING


@pytest.mark.parametrize("action", ["stop", "monitor"])
def test_tolerant_agent_stops_and_probes_despite_invalid_parameters(action: str) -> None:
    agent = replace(SAMPLE, handlers={"start": _start, "stop": _look, "monitor": _look}, tolerant=True)
    wrong = {"size": "big", "fast": "perhaps"}
    assert call(agent, action, wrong).code == Exit.NOT_RUNNING
    assert call(agent, action, {**wrong, "size": "6"}).code == Exit.OK
    assert call(agent, "start", wrong).code == Exit.NOT_CONFIGURED
    recurring = call(agent, "monitor", wrong, OCF_RESKEY_CRM_meta_interval="10000")
    assert recurring.code == Exit.NOT_CONFIGURED
    assert call(replace(agent, tolerant=False), action, wrong).code == Exit.NOT_CONFIGURED


def test_deprecated_parameter_name_is_accepted() -> None:
    size = Parameter("size", "size", "How much.", kind="integer", default="5", former="length")
    agent = replace(SAMPLE, parameters=(size, SAMPLE.parameters[2]), handlers={"monitor": _look})
    codes = [call(agent, "monitor", each).code for each in ({"length": "6"}, {"length": "6", "size": "4"}, {})]
    assert codes == [Exit.OK, Exit.NOT_RUNNING, Exit.NOT_RUNNING]


def test_os_error_becomes_the_exit_reason(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(path: Path, **_: bool) -> None:
        raise PermissionError(1, "Operation not permitted", str(path))

    (tmp_path / "state").touch()
    monkeypatch.setattr(Path, "unlink", refuse)
    for shipped in (Dummy.AGENT, Stateful.AGENT):
        said = call(shipped, "stop", {"state": str(tmp_path / "state")})
        assert said.code == Exit.GENERIC
        assert said.errors.startswith("ocf-exit-reason:")
        assert str(tmp_path / "state") in said.errors


def test_status_is_monitor_and_an_unknown_action_is_not_implemented() -> None:
    assert call(SAMPLE, "status", {"name": "x"}).code == Exit.NOT_RUNNING
    said = call(SAMPLE, "promote", {"name": "x"})
    assert (said.code, said.errors) == (Exit.UNIMPLEMENTED, "usage: Sample {start|monitor|meta-data|usage}\n")


def test_a_call_without_exactly_one_action_is_an_error_in_the_arguments(capsys: pytest.CaptureFixture[str]) -> None:
    assert agent.main(SAMPLE, ["Sample"]) == Exit.ARGS
    assert capsys.readouterr().err.startswith("usage: Sample")


@pytest.mark.parametrize("name", AGENTS)
def test_every_shipped_agent_is_an_ordinary_command_too(name: str) -> None:
    environ = {**os.environ, "PYTHONPATH": str(ROOT)}
    done = subprocess.run(
        [sys.executable, "-m", f"ocf.{name}", "meta-data"], env=environ, capture_output=True, text=True, check=True
    )
    assert done.stdout == SHIPPED[name].metadata()
