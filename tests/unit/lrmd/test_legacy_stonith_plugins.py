"""Legacy STONITH plugins run as fence agents through the `stonith` command."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch
from lrmd.classes.legacy_stonith_plugins import DIRECTORY, ClassicPlugins
from lrmd.messages import AgentName, OcfExit, Operation
from manage.resources.agents.metadata import agent_types
from stonith.agent_metadata import parse_metadata

INSTALLED = pytest.mark.skipif(not shutil.which("stonith"), reason="cluster-glue is missing")


@pytest.fixture
def plugins(tmp_path: Path) -> ClassicPlugins:
    """A machine with two plugins and the command."""
    for name in ("plugins/external/ipmi", "plugins/stonith2/apcmaster.so", "plugins/stonith2/rhcs.so", "sbin/stonith"):
        file = tmp_path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("")
        file.chmod(0o755)
    return ClassicPlugins({"PATH": "/bin"}, [tmp_path / "nowhere", tmp_path / "sbin"], tmp_path / "plugins")


def operation(kind: str, **parameters: str) -> Operation:
    return Operation("", AgentName("stonith", "", kind), "", 0, 1000, parameters)


def test_plugins_are_discovered_by_their_files(plugins: ClassicPlugins) -> None:
    assert [str(each) for each in plugins.find()] == ["stonith:external/ipmi", "stonith:apcmaster"]


@pytest.mark.parametrize(
    ("action", "words"),
    [
        ("monitor", ["-S"]),
        ("list", ["-l"]),
        ("reboot", ["-T", "reset", "outlet2"]),
        ("off", ["-T", "off", "outlet2"]),
        ("on", ["-T", "on", "outlet2"]),
    ],
)
def test_actions_map_to_command_options_and_parameters_to_the_environment(
    plugins: ClassicPlugins, action: str, words: list[str], tmp_path: Path
) -> None:
    given = {"passwd": "secret", "plug": "outlet2", "nodename": "n2", "pcmk_host_list": "n2", "a=b": "c"}
    how = plugins.prepare(operation("external/ipmi", **given), action)
    assert isinstance(how, Launch)
    assert how.argv == (str(tmp_path / "sbin/stonith"), "-t", "external/ipmi", "-E", *words)
    assert how.environment["passwd"] == "secret", "the command line is everybody's to read"
    assert not {"pcmk_host_list", "a=b"} & set(how.environment)


def test_missing_target_and_unsupported_actions_are_rejected(plugins: ClassicPlugins) -> None:
    assert plugins.prepare(operation("apcmaster"), "reboot") == ImmediateResult(OcfExit.ARGS)
    assert plugins.prepare(operation("apcmaster"), "validate-all") == ImmediateResult(OcfExit.UNIMPLEMENTED)


@pytest.mark.parametrize("kind", ["external/ghost", "ghost", "rhcs", "external/../external/ipmi"])
def test_missing_plugin_is_named(plugins: ClassicPlugins, kind: str) -> None:
    with pytest.raises(AgentNotFound, match=kind):
        plugins.prepare(operation(kind), "monitor")


def test_without_the_command_the_package_is_named(tmp_path: Path) -> None:
    with pytest.raises(AgentNotFound, match="install the package cluster-glue"):
        ClassicPlugins({}, [tmp_path]).prepare(operation("external/ipmi"), "monitor")


@INSTALLED
def test_failure_reason_is_the_plugins_last_message() -> None:
    it = ClassicPlugins({"PATH": "/nowhere:/usr/sbin:/usr/bin:/sbin:/bin"}, [Path("/usr/sbin")], DIRECTORY)
    how = it.prepare(operation("external/libvirt", hostlist="n1"), "monitor")
    assert isinstance(how, Launch)
    done = subprocess.run(how.argv, env=how.environment, capture_output=True, text=True, check=False)
    assert done.returncode
    assert "ERROR" in done.stderr.splitlines()[-1]


@INSTALLED
def test_all_installed_plugins_provide_fence_agent_metadata() -> None:
    kinds = [kind for kind in agent_types("stonith") if not kind.startswith("fence_")]
    listed = subprocess.run(["stonith", "-L"], capture_output=True, text=True, check=True).stdout.split()
    assert sorted(kinds) == sorted(listed)
    it = ClassicPlugins({"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}, [Path("/usr/sbin")], DIRECTORY)
    for kind in kinds:
        how = it.prepare(operation(kind), "metadata")
        assert isinstance(how, Launch)
        said = subprocess.run(how.argv, env=how.environment, capture_output=True, text=True, check=True).stdout
        metadata = parse_metadata(said)
        assert {"on", "off", "reboot", "list", "monitor"} <= set(metadata.actions), kind
        assert not metadata.supports("status"), kind
        assert metadata.host_argument == "plug" or not metadata.parameters, kind
        assert not metadata.on_is_unfencing, kind
