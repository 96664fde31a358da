"""What `crm cluster leave` refuses before anything is done."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.mark.parametrize(
    ("line", "node", "why"),
    [
        ("cluster leave beta", "alpha", "'beta': expected -y or -F; the command removes only the local node"),
        ("cluster leave", "alpha", "nothing was done: confirm at the prompt, or use -y"),
        ("cluster address 10.0.0.1 everywhere/", "alpha", "expected an IPv4 address"),
    ],
)
def test_leave_requires_confirmation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, line: str, node: str, why: str
) -> None:
    monkeypatch.setattr("manage.nodes.setup.leave.own_name", lambda backend: node)
    cib = tmp_path / "cib.xml"
    cib.write_text(TWO_NODES)
    ran = run(cib, line)
    assert ran.failed
    assert why in ran.err
    assert ran.cib == TWO_NODES


def test_last_node_cannot_leave(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.nodes.setup.leave.own_name", lambda backend: "alpha")
    cib = tmp_path / "cib.xml"
    cib.write_text(TWO_NODES.replace('<node id="beta" uname="beta"/>', ""))
    assert "alpha is the only node and cannot leave: run 'crm cluster stop'" in run(cib, "cluster leave -y").err
