"""Creating and joining a cluster over IPv6."""

import pytest

from crmsh.levels.framework.command_framework import CommandError
from crmsh.levels.setup.cluster_join import parse_endpoint
from manage.nodes.joining.initial_config import ha_cf
from manage.nodes.joining.interface_matching import (
    default_link_interfaces,
    interface_for,
    native_link_offers,
    with_interface_names,
)
from manage.nodes.joining.join_checks import about_resolving
from manage.nodes.joining.messages import Interface, LinkOffer
from tests.unit.manage.joining.test_first_files import read

IPV4, GLOBAL = Interface("eth0", "10.0.0.1", 24, 1500), Interface("eth0", "fd00::1", 64, 1500)
SECOND, LOCAL = Interface("eth0", "fd00::50", 64, 1500), Interface("eth0", "fe80::1", 64, 1500)
OTHER_LOCAL = Interface("eth1", "fe80::1", 64, 9000)


def offer(address: str, device: str = "eth0") -> LinkOffer:
    return LinkOffer("ucast", device, address, 64, 1500, 694, 694)


def test_init_uses_ipv6_only_without_ipv4() -> None:
    assert default_link_interfaces([IPV4, GLOBAL, LOCAL, OTHER_LOCAL]) == [IPV4]
    assert default_link_interfaces([GLOBAL, SECOND, LOCAL, OTHER_LOCAL]) == [GLOBAL]
    assert default_link_interfaces([LOCAL, OTHER_LOCAL]) == [LOCAL, OTHER_LOCAL]


def test_each_address_family_of_an_interface_is_offered() -> None:
    config = read(ha_cf("n1", [IPV4, GLOBAL]))
    found = native_link_offers(config, [IPV4, SECOND, GLOBAL, LOCAL], {config.links[1]: "fd00::1"})
    assert [link.address for link in found] == ["10.0.0.1", "fd00::1"]
    assert len(native_link_offers(config, [IPV4, LOCAL], {config.links[1]: ""})) == 1


def test_new_node_uses_a_permanent_address() -> None:
    assert interface_for(offer("fd00::2"), [IPV4, GLOBAL, LOCAL], "fd00::9a3c:1", "") == GLOBAL
    assert interface_for(offer("fd00::2"), [IPV4, LOCAL], "fe80::1", "") == LOCAL
    assert interface_for(offer("fd00::2"), [IPV4, LOCAL], "", "") is None


def test_link_local_interface_is_chosen_by_connection_or_name() -> None:
    both = [LOCAL, OTHER_LOCAL]
    assert interface_for(offer("fe80::2"), both, "", "eth1") == OTHER_LOCAL
    assert interface_for(offer("fe80::2", "eth1"), both, "", "") == OTHER_LOCAL
    assert interface_for(offer("fe80::2", "ens3"), [IPV4, LOCAL], "", "") == LOCAL
    assert interface_for(offer("fe80::2", "ens3"), both, "", "") is None


def test_zone_ids_use_the_interface_names_of_the_new_node() -> None:
    text = "ucast6 eth0 fe80::1%eth0\nmcast6 eth1 ff12::1 694 1 0\nping fe80::9%eth1,FE80::8%eth0 # 5%eth0\n"
    assert with_interface_names(text, {"eth0": "eth1", "eth1": "ens3"}) == (
        "ucast6 eth1 fe80::1%eth1\nmcast6 ens3 ff12::1 694 1 0\nping fe80::9%ens3,FE80::8%eth1 # 5%eth0\n"
    )


def test_name_resolution_is_checked_only_for_known_address_families() -> None:
    assert not list(about_resolving("a", "b", ["fd00::2"], ["10.0.0.2", "fe80::2"]))
    (finding,) = about_resolving("a", "b", ["10.0.0.2", "fd00::3"], ["fe80::2", "fd00::2"])
    assert finding.text == "on a, the name b resolves to fd00::3, which does not belong to b"
    assert finding.remedy == "add 'fd00::2 b' to /etc/hosts on a, and remove any wrong entry"


@pytest.mark.parametrize(
    ("word", "place"),
    [
        ("fd00::1", ("fd00::1", 9899)),
        ("[fd00::1]", ("fd00::1", 9899)),
        ("[fe80::1%eth0]:9900", ("fe80::1%eth0", 9900)),
        ("10.0.0.1:9900", ("10.0.0.1", 9900)),
    ],
)
def test_invitation_address_is_parsed(word: str, place: tuple[str, int]) -> None:
    assert parse_endpoint(word) == place


@pytest.mark.parametrize("word", ["fe80::1", "[fd00::1]:", "[fd00::1", "[fd00::1]9900"])
def test_invalid_invitation_address_is_rejected(word: str) -> None:
    with pytest.raises(CommandError, match="expected"):
        parse_endpoint(word)
