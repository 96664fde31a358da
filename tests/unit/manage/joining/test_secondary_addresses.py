"""A node's name may resolve to any of its addresses."""

from unittest.mock import Mock

import pytest

from ipc.files.node_directories import NodeDirectories
from manage.nodes.joining import host_facts, member_admission
from manage.nodes.joining.messages import Interface
from ocf.lib.netlink import Kernel


@pytest.fixture
def machine(monkeypatch):
    monkeypatch.setattr(host_facts, "interfaces", lambda: [Interface("eth0", "10.0.0.2", 24, 1500)])
    monkeypatch.setattr(Kernel, "own_addresses", lambda _: ["10.0.0.2", "10.0.0.12"])
    return host_facts.this_machine()


@pytest.mark.parametrize(("address", "is_reported"), [("10.0.0.12", False), ("10.0.0.9", True)])
def test_name_of_the_joining_machine(machine, monkeypatch, address, is_reported):
    monkeypatch.setattr(member_admission, "addresses_of", lambda _: (address,))
    monkeypatch.setattr(member_admission.MemberAdmission, "_is_on_corosync", False)
    monkeypatch.setattr(member_admission, "ask_status", lambda _: Mock(links=()))
    admission = member_admission.MemberAdmission(NodeDirectories.from_environment())
    assert any(admission._check_machine(machine, ())) is is_reported  # noqa: SLF001


def test_inviting_node_reports_its_secondary_addresses(machine):
    assert member_admission._addresses(machine.name, machine) == ("10.0.0.2", "10.0.0.12")  # noqa: SLF001
