"""Reading reloadable parameters, private parameters and the reload action from agent metadata, and caching them."""

import os
import subprocess
from pathlib import Path

import pytest

from lrmd.agent_metadata import InvalidMetadata, ParsedMetadata, describe
from lrmd.classes.agent_class import Launch
from lrmd.messages import AgentName, AgentTraits
from lrmd.metadata_cache import MetadataCache, is_metadata_run

AGENT = AgentName("ocf", "test", "Agent")


def metadata(version: str, parameters: str, *actions: str) -> str:
    names = "".join(f'<action name="{name}" timeout="20s"/>' for name in actions)
    return (
        '<?xml version="1.0"?>\n<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">\n'
        f'<resource-agent name="Agent" version="2.5"><version>{version}</version>'
        f"<parameters>{parameters}</parameters><actions>{names}</actions></resource-agent>"
    )


PARAMETERS = (
    '<parameter name="config" unique="1"/><parameter name="level" unique="0" reloadable="1"/>'
    '<parameter name="mode"/><parameter name="passwd" private="1"/><parameter name="user"/>'
)


def test_ocf_1_1_agent_reloads_parameters_marked_reloadable() -> None:
    told = describe(metadata("1.1", PARAMETERS, "start", "reload", "reload-agent"))
    assert told == ParsedMetadata(
        AgentTraits(("user", "passwd", "mode", "config"), ("passwd",), ("config",), ""),
        "reload-agent",
        reloads_service=True,
    )


def test_ocf_1_0_agent_reloads_all_non_unique_parameters() -> None:
    told = describe(metadata("1.0", PARAMETERS, "start", "reload"))
    assert told == ParsedMetadata(
        AgentTraits(("config",), ("passwd",), ("config",), ""), "reload", reloads_service=True
    )


@pytest.mark.parametrize(("version", "actions"), [("1.0", ("start",)), ("1.1", ("start", "reload"))])
def test_reload_requires_the_action_for_the_agents_ocf_version(version: str, actions: tuple[str, ...]) -> None:
    told = describe(metadata(version, PARAMETERS, *actions))
    assert (told.traits.restart_parameters, told.reload) == (None, "")


def test_where_all_parameters_are_reloadable_the_list_is_empty_and_not_missing() -> None:
    told = describe(metadata("1.1", '<parameter name="level" reloadable="true"/>', "reload-agent"))
    assert told.traits.restart_parameters == ()


def test_the_usual_names_are_secrets_where_nothing_is_marked_as_private() -> None:
    told = describe(metadata("1.0", '<parameter name="user"/><parameter name="ip"/><parameter name="passwd"/>'))
    assert told.traits.private_parameters == ("passwd", "user")


@pytest.mark.parametrize("version", ["", "one", "1", "1.0.9", "1.."])
def test_invalid_ocf_version_is_treated_as_the_oldest(version: str) -> None:
    assert describe(metadata(version, PARAMETERS, "reload")).reload == "reload"


@pytest.mark.parametrize("text", ["", "usage: Agent {start|stop}", "<resource-agent>", "<other/>"])
def test_invalid_metadata_is_rejected(text: str) -> None:
    with pytest.raises(InvalidMetadata):
        describe(text)


@pytest.mark.parametrize(
    ("name", "restart", "private"),
    [
        ("heartbeat/Dummy", ("state",), ()),
        ("pacemaker/Dummy", ("state",), ("passwd",)),
        ("heartbeat/IPaddr2", None, ()),
    ],
)
def test_metadata_of_distribution_agents_is_parsed(
    name: str, restart: tuple[str, ...] | None, private: tuple[str, ...]
) -> None:
    agent = Path("/usr/lib/ocf/resource.d") / name
    if not agent.exists():
        pytest.skip(f"{agent} is not installed")
    environ = {**os.environ, "OCF_ROOT": "/usr/lib/ocf"}
    done = subprocess.run([str(agent), "meta-data"], env=environ, capture_output=True, text=True, check=True)
    traits = describe(done.stdout).traits
    assert traits == AgentTraits(restart, private, restart or ("ip",), "")


class Cached:
    """A cache, the runs that it began and what it complained of."""

    def __init__(self, path: Path) -> None:
        self.runs: list[int] = []
        self.complaints: list[str] = []
        self.path = path
        self.path.write_text("")
        self.cache = MetadataCache(
            lambda run_id, _launch: self.runs.append(run_id), lambda _agent, why: self.complaints.append(why)
        )

    def learn(self) -> int:
        return self.cache.fetch(AGENT, Launch((str(self.path), "meta-data"), {}))

    def answer(self, text: str, code: int = 0) -> None:
        self.cache.ended(self.runs[-1], code, text)


def test_metadata_is_cached_until_the_agent_file_changes(tmp_path: Path) -> None:
    world = Cached(tmp_path / "Agent")
    world.learn()
    assert world.learn() == 0
    world.answer(metadata("1.1", PARAMETERS, "reload-agent"))
    assert world.learn() == 0
    assert world.cache.reload_action(AGENT) == "reload-agent"

    world.path.write_text("a new version")
    assert is_metadata_run(world.learn())
    assert world.cache.traits(AGENT) is None
    world.answer(metadata("1.0", PARAMETERS, "reload"))
    assert world.cache.traits(AGENT) == AgentTraits(("config",), ("passwd",), ("config",), "")


def test_waiters_are_notified_of_success_and_failure(tmp_path: Path) -> None:
    world = Cached(tmp_path / "Agent")
    told: list[str] = []
    assert not world.cache.when_fetched(AGENT, lambda: told.append("too early"))
    world.learn()
    assert world.cache.when_fetched(AGENT, lambda: told.append("failed"))
    world.cache.lost(world.runs[-1], "the worker died")
    assert told == ["failed"]
    assert world.cache.traits(AGENT) is None


def test_failed_metadata_query_is_retried_without_blocking(tmp_path: Path) -> None:
    world = Cached(tmp_path / "Agent")
    world.learn()
    world.answer("", 1)
    assert world.learn()
    assert not world.cache.when_fetched(AGENT, lambda: None)
    world.answer(metadata("1.1", PARAMETERS, "reload-agent"))
    assert world.cache.traits(AGENT) is not None
    world.path.write_text("a new version")
    world.learn()
    assert world.cache.when_fetched(AGENT, lambda: None)


def test_metadata_error_is_logged_once(tmp_path: Path) -> None:
    world = Cached(tmp_path / "Agent")
    for _ in range(3):
        world.learn()
        world.answer("", 3)
    assert world.complaints == ["the meta-data action exited with 3"]
