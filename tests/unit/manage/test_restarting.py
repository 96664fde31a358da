"""The library function that restarts resources for the shell, tools and console."""

from __future__ import annotations

import io
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from crmd.client import ClientError
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from ipc import exit_codes
from manage.cib_backend import FileBackend
from manage.common.action_error import ActionError
from manage.common.suggested_fix import Remedy, remedy
from manage.resources.operations.resource_restart import RestartProgress, RestartStep, restart
from tests.unit.crmsh.samples import TWO_NODES

MAINTENANCE = '<nvpair id="m" name="maintenance-mode" value="true"/>'


class Cluster(FileBackend):
    """A file that can be waited for; `waits` notes whether anything was to be stopped by then."""

    live = True

    def __init__(self, path: Path, refused: bool = False) -> None:
        super().__init__(str(path))
        self.waits: list[bool] = []
        self._refused = refused

    def client(self):
        return self

    def state(self):
        return SimpleNamespace(dc="", members=(), node_ids=(), advice=(), topics=())

    def fence_history(self):
        return ()

    def wait_idle(self, limit_ms: int) -> None:
        self.waits.append(b'value="Stopped"' in self.read())
        if self._refused:
            raise ClientError(exit_codes.DISCONNECT, "gone")


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def test_restart_stops_waits_and_restores_the_resource(file: Path) -> None:
    told: list[RestartProgress] = []
    cluster = Cluster(file)
    with pytest.raises(ActionError, match="the stop had no effect: web still runs on alpha"):
        restart(cluster, ["web"], told.append)
    assert told == [RestartStep("stopping", ("web",)), RestartStep("starting", ("web",))]
    assert cluster.waits == [True, False]
    assert "target-role" not in file.read_text()


def test_resource_is_started_again_even_if_the_wait_fails(file: Path) -> None:
    with pytest.raises(ActionError, match="waiting for the cluster: gone"):
        restart(Cluster(file, refused=True), ["db"], lambda told: None)
    assert "Stopped" not in file.read_text()


def test_unmanaged_resource_is_not_restarted(file: Path) -> None:
    cluster = Cluster(file)
    file.write_text(TWO_NODES.replace('<nvpair id="o2"', f'{MAINTENANCE}<nvpair id="o2"'))
    with pytest.raises(ActionError, match="the cluster is in maintenance until you run 'crm maintenance off'"):
        restart(cluster, ["db"], lambda told: None)
    assert cluster.waits == []


def test_remedy_for_node_maintenance_targets_the_node(file: Path) -> None:
    node, attribute = '<node id="alpha" uname="alpha"', '<nvpair id="m" name="maintenance" value="true"/>'
    resting = f'{node}><instance_attributes id="n">{attribute}</instance_attributes></node>'
    file.write_text(TWO_NODES.replace(f"{node}/>", resting))
    with pytest.raises(ActionError, match="its node alpha is in maintenance until you run 'crm node ready alpha'"):
        restart(Cluster(file), ["web"], lambda told: None)


def test_remedy_has_a_command_and_a_description() -> None:
    assert remedy("crm node online", "n1", text="{} ends that") == Remedy(
        "crm node online", ("n1",), "'crm node online n1' ends that"
    )


def test_a_closed_pipe_does_not_leave_the_resource_stopped(file: Path) -> None:
    class Head(io.StringIO):
        """A pipe whose reader exits after the first message."""

        def write(self, text):
            if self.getvalue():
                raise BrokenPipeError
            return super().write(text)

    cluster = Cluster(file)
    pipe = Head()
    with suppress(BrokenPipeError):
        run_line(ShellSession(cluster, out_stream=pipe, err_stream=pipe, path=[LEVEL]), "resource restart web")
    assert cluster.waits[0], "the stop was requested"
    assert "target-role" not in file.read_text()
