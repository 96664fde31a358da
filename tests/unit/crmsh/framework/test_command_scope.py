"""Commands affect only their intended target.

`--node` is honoured or rejected, shadow CIBs and dry runs never change the cluster, and permission errors give a
clear message.
"""

from __future__ import annotations

import io
import json
from pathlib import Path

import pytest

from crmsh.invocation.tool_runner import Tool
from crmsh.invocation.tool_runner import run as run_tool
from crmsh.levels.framework.command_framework import level_below
from crmsh.levels.framework.dry_run import _ON_MACHINES, _WRITING
from crmsh.levels.root import LEVEL
from crmsh.shell import crm
from crmsh.tools import crm_attribute, crm_mon, crm_resource, crm_simulate
from manage.common.action_error import ActionError
from manage.resources.operations.resource_restart import restart, restart_on
from tests.unit.crmsh.configuration.test_constraint_retargeting import CLUSTER
from tests.unit.crmsh.shell import run
from tests.unit.manage.test_restarting import Cluster

Captured = pytest.CaptureFixture[str]


class Simulated(Cluster):
    """A file in which all is done that the cluster would do, when it is waited for."""

    def __init__(self, path: Path, capsys: Captured) -> None:
        super().__init__(path)
        self.path, self._capsys, self.stopped = path, capsys, []

    def wait_idle(self, limit_ms: int) -> None:
        self._capsys.readouterr()
        assert crm_simulate.main(["-S", "-x", str(self.path), "-O", str(self.path)]) == 0
        actions = [line.split() for line in self._capsys.readouterr().out.splitlines() if "Resource action:" in line]
        self.stopped += [f"{words[3].partition(':')[0]} {words[-1]}" for words in actions if words[4] == "stop"]


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(CLUSTER)
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.delenv("CIB_shadow", raising=False)
    for name in ("CIB_shadow_dir", "XDG_CONFIG_HOME", "PACEKEEPER_RUN_DIR", "PACEKEEPER_STATE_DIR"):
        monkeypatch.setenv(name, str(tmp_path / name))
    return path


@pytest.fixture
def cluster(cib: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch) -> Simulated:
    """A cloned group of a and b on both nodes, c on n1, and d stopped."""
    run(cib, "configure", "group g a b", "clone cl g", "location l c inf: n1", "commit", "up", "resource stop d")
    backend = Simulated(cib, capsys)
    backend.wait_idle(0)
    monkeypatch.setattr(crm_resource, "open_backend", lambda: backend)
    return backend


@pytest.mark.parametrize("name", ["cl", "g", "a"])
def test_a_restart_on_a_node_stops_nothing_elsewhere(cluster: Simulated, name: str) -> None:
    assert crm_resource.main(["--restart", "-r", name, "-N", "n2"]) == 0
    assert sorted(cluster.stopped) == ["a n2", "b n2"]
    assert "cli-ban" not in cluster.path.read_text()


def test_an_instance_is_restarted_alone(cluster: Simulated) -> None:
    restart(cluster, ["a:1"], lambda told: None)
    assert len(cluster.stopped) == 2
    assert len({each.split()[1] for each in cluster.stopped}) == 1


def test_restart_that_would_stop_earlier_members_requires_force(cluster: Simulated) -> None:
    with pytest.raises(ActionError, match="would restart all of cl"):
        restart_on(cluster, "b", "n2", lambda told: None)
    assert cluster.stopped == []


def test_maintenance_on_another_node_does_not_block_a_restart(cluster: Simulated) -> None:
    run(cluster.path, "node maintenance n1")
    restart_on(cluster, "cl", "n2", lambda told: None)
    with pytest.raises(ActionError, match="its node n1 is in maintenance"):
        restart_on(cluster, "cl", "n1", lambda told: None)
    assert sorted(cluster.stopped) == ["a n2", "b n2"]


@pytest.mark.parametrize(
    ("words", "code", "sentence"),
    [
        ("--restart -r c -N n2", 105, "c is not running on n2 and so cannot be restarted"),
        ("--restart -r d", 105, "d is not running anywhere"),
        ("--restart -r a:7", 105, "a:7 is not running anywhere"),
        ("--restart -r c -N n9", 105, "Node 'n9' not found"),
        ("-r c -p x -v 1 -N n1", 64, "applies to all nodes"),
        ("-r c -d x -N n1", 64, "applies to all nodes"),
        ("-r d -D -t primitive -N n1", 64, "applies to all nodes"),
        ("-r c --force-stop -N n1", 64, "run it on n1"),
        ("--list-agents ocf -N n1", 64, "run it on n1"),
    ],
)
def test_command_that_cannot_honour_the_node_option_changes_nothing(
    cluster: Simulated, capsys: Captured, words: str, code: int, sentence: str
) -> None:
    before = cluster.path.read_text()
    assert crm_resource.main(words.split()) == code
    assert sentence in capsys.readouterr().err
    assert cluster.path.read_text() == before


def test_queries_are_limited_to_the_node(cluster: Simulated, capsys: Captured) -> None:
    def answer(words: str, tool=crm_resource) -> str:
        assert tool.main(words.split()) == 0
        return capsys.readouterr().out

    cluster.live = False
    assert answer("-W -Q -r cl -N n2") == "n2\n"
    assert crm_resource.main(["-W", "-r", "c", "-N", "n2"]) == 0
    assert capsys.readouterr() == ("", "resource c is NOT running on n2\n")
    assert [name[0] for name in answer("-l -N n2").split()] == ["a", "b"]
    assert "n1" not in answer("-L -N n2")
    assert 'name="n1"' not in answer("-L -N n2 --output-as=xml")
    assert [each["id"] for each in json.loads(answer("--output-as=json --node n2", crm_mon))["resources"]] == ["cl"]
    run(
        cluster.path,
        "configure primitive e ocf:pacemaker:Dummy params 2: rule #uname eq n2 fake=two params 1: fake=one",
    )
    assert [answer(f"-r e -g fake -N {node}") for node in ("n1", "n2")] == ["one\n", "two\n"]


def test_only_expired_constraints_on_the_node_are_cleared(cib: Path) -> None:
    run(cib, "resource ban a n1 2001-01-01", "resource ban a n2 2001-01-01")
    assert crm_resource.main(["--clear", "--expired", "-N", "n1"]) == 0
    assert ("cli-ban-a-on-n1" in cib.read_text(), "cli-ban-a-on-n2" in cib.read_text()) == (False, True)


def test_cluster_option_cannot_be_set_for_one_node(cib: Path) -> None:
    assert crm_attribute.main(["-t", "crm_config", "-N", "n1", "-n", "maintenance-mode", "-v", "true"]) == 64
    assert cib.read_text() == CLUSTER


def script(monkeypatch: pytest.MonkeyPatch, text: str, *words: str) -> int:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
    return crm.main([*words, "-f", "-", "configure"])


NEW = "primitive z ocf:pacemaker:Dummy\ncommit\n"


def test_unnamed_shadow_is_unique_and_temporary(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert crm.main(["cib", "new"]) == 0
    assert [script(monkeypatch, f"cib new\n{NEW}") for _ in range(2)] == [0, 0]
    assert cib.read_text() == CLUSTER
    assert {each.name for each in (cib.parent / "CIB_shadow_dir").iterdir()} == {"shadow.tmp", "origin.tmp"}
    assert script(monkeypatch, f"cib new\n{NEW}cib commit tmp\n") == 0
    assert 'id="z"' in cib.read_text()


@pytest.mark.parametrize(
    "line",
    ["cib new taken", "cib use none", "cib nwe x", "cib new live", "cib new a/b", "cib import none", "cib use 'x"],
)
def test_unavailable_shadow_aborts_the_script(
    cib: Path, monkeypatch: pytest.MonkeyPatch, capsys: Captured, line: str
) -> None:
    assert crm.main(["cib", "new", "taken"]) == 0
    assert script(monkeypatch, f"primitive y ocf:pacemaker:Dummy\n{line}\n{NEW}") == 1
    assert "the script was aborted" in capsys.readouterr().err
    assert cib.read_text() == CLUSTER


def test_unavailable_shadow_in_the_rc_file_aborts_the_script(cib: Path) -> None:
    (cib.parent / "XDG_CONFIG_HOME/crm").mkdir(parents=True)
    (cib.parent / "XDG_CONFIG_HOME/crm/rc").write_text("cib use none\n")
    assert crm.main(["resource", "stop", "a"]) == 1
    assert cib.read_text() == CLUSTER


@pytest.mark.parametrize("way", [["--dry-run"], ["-c", "trial"]])
@pytest.mark.parametrize("line", ["cluster stop", "cluster enable", "cluster run true", "resource secret a set fake x"])
def test_shadow_or_dry_run_never_affects_a_machine(
    cib: Path, monkeypatch: pytest.MonkeyPatch, capsys: Captured, way: list[str], line: str
) -> None:
    assert crm.main(["cib", "new", "trial"]) == 0
    for name in ("run", "Popen"):
        monkeypatch.setattr(f"subprocess.{name}", lambda *words, **more: pytest.fail(f"{words} was run"))
    crm.main([*way, *line.split()])
    refusal = " affects the real cluster nodes" if way[1:] else " acts on machines"
    assert (refusal if way[1:] or "secret" not in line else "would") in capsys.readouterr().err
    assert not (cib.parent / "PACEKEEPER_STATE_DIR").exists()
    assert cib.read_text() == CLUSTER


@pytest.mark.parametrize("line", ["cib commit trial", "resource failcount a set n1 3", "cib delete trial"])
def test_a_dry_run_writes_nothing(cib: Path, line: str) -> None:
    assert crm.main(["cib", "new", "trial"]) == crm.main(["-c", "trial", "resource", "stop", "a"]) == 0
    crm.main(["--dry-run", *line.split()])
    assert cib.read_text() == CLUSTER
    assert (cib.parent / "CIB_shadow_dir/shadow.trial").exists()


def test_commands_in_the_dry_run_tables_exist() -> None:
    levels, pending = {}, [LEVEL]
    for level in pending:
        if levels.setdefault(level.name, level) is level:
            pending += [level_below(level, name) for name in level.below]
    for table in (_ON_MACHINES, _WRITING):
        for name, commands in table.items():
            assert set(commands.split()) <= set(levels[name].commands)


def test_operating_system_error_gives_a_clear_message(capsys: Captured) -> None:
    def body(call) -> int:
        raise PermissionError(13, "Permission denied", "/closed")

    assert run_tool(Tool("tool", "", ()), [], body) == 4
    assert capsys.readouterr().err == "tool: /closed: Permission denied\n"
