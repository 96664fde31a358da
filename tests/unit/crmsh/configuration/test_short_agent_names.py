"""A short agent name resolves to the same agent in the shell and in the `crm_resource` lists that pcs uses."""

from pathlib import Path

import pytest

from crmsh.tools import crm_resource
from lrmd.classes.ocf import OWN_PROVIDER
from manage.configuration.language.agent_names import agent_text, find_agent
from manage.resources.agents import agent_process
from ocf import PROVIDERS

SHORT_NAMES = [name for name in PROVIDERS if name not in ("ClusterMon", "SysInfo")]
"""resource-agents has different agents with these two names, and the short names select those."""


@pytest.fixture(params=["nothing else", "resource-agents"])
def node(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """A node with our agents alone, or with their namesakes beside them."""
    if request.param == "resource-agents":
        for kind, provider in PROVIDERS.items():
            script = tmp_path / "resource.d" / provider / kind
            script.parent.mkdir(parents=True, exist_ok=True)
            script.write_text("#!/bin/sh\n")
            script.chmod(0o755)
    monkeypatch.setenv("OCF_ROOT", str(tmp_path))
    agent_process.finder.cache_clear()
    yield
    agent_process.finder.cache_clear()


def lines(capsys: pytest.CaptureFixture[str], *arguments: str) -> list[str]:
    assert crm_resource.main([*arguments]) == 0
    return capsys.readouterr().out.split()


@pytest.mark.usefixtures("node")
def test_pcs_finds_every_shipped_agent_once(capsys: pytest.CaptureFixture[str]) -> None:
    found = [
        (kind, provider)
        for provider in lines(capsys, "--list-ocf-providers")
        for kind in lines(capsys, "--list-agents", f"ocf:{provider}")
    ]
    assert sorted(found) == sorted(PROVIDERS.items())


@pytest.mark.usefixtures("node")
def test_pacekeeper_provider_is_available_when_named_explicitly(capsys: pytest.CaptureFixture[str]) -> None:
    assert lines(capsys, "--list-agents", f"ocf:{OWN_PROVIDER}") == sorted(PROVIDERS)


@pytest.mark.parametrize("kind", SHORT_NAMES)
@pytest.mark.usefixtures("node")
def test_shell_resolves_to_the_listed_agent(kind: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert [find_agent(kind).provider] == lines(capsys, "--list-ocf-alternatives", kind)


@pytest.mark.parametrize("provider", ["heartbeat", "pacemaker", OWN_PROVIDER])
@pytest.mark.parametrize("kind", ["IPaddr2", "ping", "remote"])
def test_displayed_agent_name_resolves_to_the_same_agent(kind: str, provider: str) -> None:
    found = find_agent(agent_text("ocf", provider, kind))
    assert (found.provider, found.type) == (provider, kind)


@pytest.mark.parametrize("node", ["nothing else"], indirect=True)
@pytest.mark.parametrize("kind", SHORT_NAMES)
def test_crm_resource_describes_the_same_agent(kind: str, node: None, capsys: pytest.CaptureFixture[str]) -> None:
    for name in (kind, f"ocf:{kind}", f"ocf:{PROVIDERS[kind]}:{kind}"):
        assert crm_resource.main(["--show-metadata", name]) == 0
    said = capsys.readouterr().out.split("<?xml")[1:]
    assert len(said) == 3
    assert set(said) == {said[0]}


@pytest.mark.parametrize("node", ["resource-agents"], indirect=True)
@pytest.mark.parametrize("kind", SHORT_NAMES)
def test_crm_resource_runs_the_same_agent(kind: str, node: None, capsys: pytest.CaptureFixture[str]) -> None:
    assert crm_resource.main(["--validate", "--class", "ocf", "--agent", kind]) == 0
    assert f"(ocf:{PROVIDERS[kind]}:{kind}) returned 0" in capsys.readouterr().out
