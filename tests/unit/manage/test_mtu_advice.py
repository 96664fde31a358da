"""The advice for an MTU black hole includes a command only if that command is right for every node."""

from heartbeat.file_changes import NarrowPath
from manage.health.node_checks.node_consistency import compare
from tests.unit.manage.test_member_consistency import ONE, TWO, link


def advice(mtu, peer=TWO):
    members = [link(ONE, narrow=(NarrowPath("n2", 1500, mtu),)), peer]
    (finding,) = (each for aspect in compare(members, (), 10) for each in aspect.findings)
    return finding.remedy


def test_the_command_is_for_all_nodes():
    assert advice(1400).text.endswith("run 'ip link set eth0 mtu 1400' on n1, n2")


def test_there_is_no_command_if_the_interface_names_differ():
    assert advice(1400, link(TWO, name="ucast ens3")).command == ""


def test_there_is_no_command_that_would_disable_ipv6():
    assert advice(1000).command == ""
