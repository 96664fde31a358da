"""Restarting resources takes plain arguments and tells by values, so that any face can use it."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmd.client import ClientError
from ipc import exit_codes
from manage.actions.edit_configuration import ActionError
from manage.actions.resource_restart import RestartProgress, RestartStep, restart
from manage.cib_backend import FileBackend
from manage.common.suggested_fix import Remedy, remedy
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

    def wait_idle(self, limit_ms: int) -> None:
        self.waits.append(b'value="Stopped"' in self.read())
        if self._refused:
            raise ClientError(exit_codes.DISCONNECT, "gone")


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def test_a_restart_stops_waits_and_starts_again_as_it_was(file: Path) -> None:
    told: list[RestartProgress] = []
    cluster = Cluster(file)
    restart(cluster, ["db"], told.append)
    assert told == [RestartStep("stopping", ("db",)), RestartStep("starting", ("db",))]
    assert cluster.waits == [True, False]
    assert "target-role" not in file.read_text()


def test_what_was_stopped_is_started_though_waiting_failed(file: Path) -> None:
    with pytest.raises(ActionError, match="waiting for the cluster: gone"):
        restart(Cluster(file, refused=True), ["db"], lambda told: None)
    assert "Stopped" not in file.read_text()


def test_what_the_cluster_leaves_alone_is_not_restarted(file: Path) -> None:
    cluster = Cluster(file)
    file.write_text(TWO_NODES.replace('<nvpair id="o2"', f'{MAINTENANCE}<nvpair id="o2"'))
    with pytest.raises(ActionError, match="the cluster is in maintenance until you run 'crm maintenance off'"):
        restart(cluster, ["db"], lambda told: None)
    assert cluster.waits == []


def test_the_maintenance_of_a_node_is_ended_there(file: Path) -> None:
    node, attribute = '<node id="alpha" uname="alpha"', '<nvpair id="m" name="maintenance" value="true"/>'
    resting = f'{node}><instance_attributes id="n">{attribute}</instance_attributes></node>'
    file.write_text(TWO_NODES.replace(f"{node}/>", resting))
    with pytest.raises(ActionError, match="its node alpha is in maintenance until you run 'crm node ready alpha'"):
        restart(Cluster(file), ["web"], lambda told: None)


def test_a_remedy_is_a_command_for_programs_and_a_clause_for_people() -> None:
    assert remedy("crm node online", "n1", text="{} ends that") == Remedy(
        "crm node online", ("n1",), "'crm node online n1' ends that"
    )
