"""`crm_resource --cleanup` names only the nodes that the controller cleans up."""

from types import SimpleNamespace

import pytest

from crmd.messages import Done
from crmsh.tools import crm_resource
from ipc.bundle_mounts import ASKER_VARIABLE
from tests.unit.crmsh.resources.test_move_and_ban import TWO_NODES, Cluster


@pytest.mark.parametrize(
    ("machine", "bundle_node", "cleaned"),
    [("alpha", "", ["alpha", "beta"]), ("remote1", "", ["remote1"]), ("alpha", "box-0", ["box-0"])],
)
def test_a_remote_or_bundle_node_reports_only_itself(machine, bundle_node, cleaned, tmp_path, monkeypatch, capsys):
    class Controller(Cluster):
        def cleanup(self, *_, **__):
            return Done(1)

        def state(self):
            return SimpleNamespace(node=machine, members=("alpha", "beta"))

    (tmp_path / "cib.xml").write_text(TWO_NODES)
    monkeypatch.setattr(crm_resource, "open_backend", lambda: Controller(tmp_path / "cib.xml"))
    monkeypatch.setenv(ASKER_VARIABLE, bundle_node)

    assert crm_resource.main(["-C", "-r", "web"]) == 0

    expected = [f"Cleaned up {name} on {node}" for name in ("vip", "web") for node in cleaned]
    assert capsys.readouterr().out.splitlines() == expected
