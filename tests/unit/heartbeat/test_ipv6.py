"""Parsing and editing IPv6 links in ha.cf."""

import socket
from pathlib import Path

import pytest

from heartbeat.config.cluster_wide_settings import cluster_wide_values
from heartbeat.config.ha_cf import HaConfig, HaConfigResult, parse_ha_cf
from heartbeat.config.ha_cf_editing import CannotChange, with_moved_address, with_node, without_node
from heartbeat.config.links import Mcast, Ucast
from heartbeat.ip_addresses import OwnAddress, best_local_ipv6_addresses
from heartbeat.network import links
from heartbeat.network.links import LinkError, plan_links
from heartbeat.network.rejected_packets import Refusals
from heartbeat.preflight_checks import CheckedFiles, check_files
from ipc.files.node_directories import NodeDirectories
from ipc.text.config_file_errors import render
from ipc.time_units import Milliseconds

HEAD = "auto_failback on\nnode n1 n2\n"


def parse(lines: str) -> HaConfigResult:
    return parse_ha_cf((HEAD + lines).encode(), Path("ha.cf"), "n1")


def config(lines: str) -> HaConfig:
    found = parse(lines)
    assert found.config is not None
    assert not found.problems
    return found.config


def checked(directory: Path, lines: str) -> CheckedFiles:
    (directory / "ha.cf").write_text(HEAD + lines)
    (directory / "authkeys").write_text("auth 1\n1 sha256 secret\n")
    (directory / "authkeys").chmod(0o600)
    return check_files(NodeDirectories(*[directory] * 4), "n1")


@pytest.mark.parametrize(
    ("line", "link"),
    [
        ("ucast eth0 FD00:0::2", Ucast("eth0", "fd00::2")),
        ("ucast eth0 fe80::2", Ucast("eth0", "fe80::2")),
        ("ucast eth0 fe80::2%eth0", Ucast("eth0", "fe80::2")),
        ("ucast6 eth0 fd00::2", Ucast("eth0", "fd00::2")),
        ("ucast6 eth0 n2", Ucast("eth0", "n2", only_ipv6=True)),
        ("mcast eth0 FF12::694 694 1 0", Mcast("eth0", "ff12::694", 694, 1, loop=False)),
        ("mcast6 eth0 ff15::1 695 8 1", Mcast("eth0", "ff15::1", 695, 8, loop=True)),
    ],
)
def test_ipv6_link_is_parsed(line: str, link: Ucast | Mcast) -> None:
    assert config(line).links == (link,)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("ucast eth0 fe80::2%eth1", "the address fe80::2 without a suffix"),
        ("ucast eth0 fd00::2%eth0", "fd00::2: only a link-local address"),
        ("ucast eth0 fe80::2%", "'%' followed by the name of a network interface"),
        ("ucast eth0 ff02::1", "an IPv6 unicast address"),
        ("ucast eth0 ::", "an IPv6 unicast address"),
        ("ucast eth0 ::ffff:10.0.0.2", "the plain IPv4 address 10.0.0.2"),
        ("ucast eth0 fd00::2/64", "an IPv4 address such as 10.0.0.2, an IPv6 address such as fd00::2"),
        ("mcast eth0 fd00::2 694 1 0", "a multicast address"),
        ("mcast eth0 ff11::1 694 1 0", "a multicast group with link-local or wider scope"),
        ("ping fe80::1", "a link-local address with its interface, such as fe80::1%eth0"),
        ("arbiter third fe80::7", "a link-local address with its interface"),
    ],
)
def test_invalid_address_is_rejected_with_its_line_number(line: str, expected: str) -> None:
    found = parse(f"bcast eth0\n{line}")
    (said,) = map(render, found.problems)
    assert found.config is None
    assert said.startswith("ha.cf:4:")
    assert f"expected {expected}" in said


@pytest.mark.parametrize("line", ["ucast6 eth0", "ucast6 eth0 10.0.0.2", "mcast6 eth0 225.0.0.1 694 1 0", "mcast6"])
def test_previously_ignored_lines_do_not_prevent_a_start_with_another_link(tmp_path: Path, line: str) -> None:
    found = checked(tmp_path, f"ucast lo 127.0.0.1\n{line}\n")
    assert found.config is not None
    assert found.config.links == (Ucast("lo", "127.0.0.1"),)
    assert [": warning: " in said and "the line is ignored" in said for said in found.lines] == [True]
    assert checked(tmp_path, f"{line}\n").config is None


def test_previously_ignored_line_with_a_missing_interface_is_only_a_warning(tmp_path: Path) -> None:
    found = checked(tmp_path, "ucast lo 127.0.0.1\nucast6 absent0 fd00::2\n")
    assert (found.severities, len(found.config.links)) == (("warning",), 2)
    assert checked(tmp_path, "ucast6 absent0 fd00::2\n").config is None


def test_ping_address_zone_may_differ_between_nodes() -> None:
    one, other = (config(f"bcast eth0\nping fe80::1%{device}\n") for device in ("eth0", "ens3"))
    assert one.ping == ("fe80::1%eth0",)
    assert cluster_wide_values(one) == cluster_wide_values(other)


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> list[socket.AddressFamily]:
    """Names as /etc/hosts has them, on a machine where eth0 has IPv4 and eth6 has not. Returns what is asked for."""
    known = {"old": ["10.0.0.2"], "both": ["10.0.0.3", "fd00::3"], "new": ["fd00::4"], "me": ["127.0.1.1"]}
    asked = []

    def look_up(name: str, family: socket.AddressFamily) -> list[str]:
        asked.append(family)
        found = [
            each
            for each in known.get(name, [name] if name[0].isdigit() or ":" in name else [])
            if family in (socket.AF_UNSPEC, socket.AF_INET6 if ":" in each else socket.AF_INET)
        ]
        if not found:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return found

    monkeypatch.setattr(links, "look_up", look_up)
    monkeypatch.setattr(links, "ipv4_address", lambda device: "10.0.0.1" if device == "eth0" else "")
    return asked


@pytest.mark.parametrize(
    ("lines", "addresses"),
    [
        ("ucast eth0 old\nucast eth0 both", [("10.0.0.2", "10.0.0.3")]),
        ("ucast6 eth0 both\nucast eth0 new", [("fd00::3", "fd00::4")]),
        ("ucast eth0 both\nucast6 eth0 both", [("10.0.0.3",), ("fd00::3",)]),
        ("ucast eth6 me\nucast eth6 new", [("fd00::4",)]),
        ("ucast eth0 me\nucast eth0 old", [("10.0.0.2",)]),
    ],
)
def test_each_address_family_of_an_interface_is_a_link(
    hosts: object, lines: str, addresses: list[tuple[str, ...]]
) -> None:
    assert [plan.addresses for plan in plan_links(config(lines).links)] == addresses


def test_no_ipv4_dns_lookup_without_ipv4(hosts: list[socket.AddressFamily]) -> None:
    plan_links(config("ucast eth6 new").links)
    assert hosts == [socket.AF_UNSPEC]


def test_name_without_an_address_in_the_family_is_reported(hosts: object) -> None:
    with pytest.raises(LinkError, match="the host name old does not resolve to an IPv6 address"):
        plan_links(config("ucast6 eth0 old").links)


OWN = (
    OwnAddress("eth0", "fe80::1", 64),
    OwnAddress("eth0", "fd00::abcd", 64, is_temporary=True),
    OwnAddress("eth0", "fd00::1", 64),
    OwnAddress("eth0", "fd11::1", 64),
    OwnAddress("eth0", "fd22::1", 64, is_usable=False),
    OwnAddress("eth1", "fe80::11", 64),
)


@pytest.mark.parametrize(
    ("named", "is_routed", "ends"),
    [
        (("fd00::2", "fd11::1"), True, ["fd11::1"]),
        (("fd00::2",), True, ["fd00::1"]),
        (("fd22::1", "fd22::2"), True, []),
        (("fe80::11",), False, ["fe80::1"]),
        ((), False, ["fe80::1"]),
        ((), True, ["fd00::1", "fd11::1"]),
    ],
    ids=["named", "near and lasting", "waited for", "of another interface", "link-local", "routed"],
)
def test_local_address_selection_for_a_link(named: tuple[str, ...], is_routed: bool, ends: list[str]) -> None:
    assert best_local_ipv6_addresses(OWN, "eth0", named, is_routed=is_routed) == ends


def test_a_node_is_added_and_removed_on_the_links_of_each_family() -> None:
    text = "node n1\nucast eth0 10.0.0.1\nucast6 eth0 FD00::1\nucast eth1 fe80::1%eth1\n"
    more = with_node(text, "n2", [("eth0", "10.0.0.2"), ("ens3", "fd00::2"), ("ens4", "fe80::2")])
    assert more.splitlines()[2:] == [
        "ucast eth0 10.0.0.1", "ucast eth0 10.0.0.2", "ucast6 eth0 FD00::1", "ucast6 eth0 fd00::2",
        "ucast eth1 fe80::1%eth1", "ucast eth1 fe80::2",
    ]  # fmt: skip
    assert with_node(more, "n1", [("eth0", "fd00::1"), ("eth1", "fe80::1")]) == more
    assert without_node(more, "n2", ["10.0.0.2", "fd00::2", "fe80::2"]) == text
    with pytest.raises(CannotChange, match="fd00::2: eth0 has no ucast line with the same address family"):
        with_node("node n1\nucast eth0 10.0.0.1\n", "n2", [("eth0", "fd00::2")])


def test_similar_link_local_addresses_do_not_identify_an_interface() -> None:
    text = "node n1\nucast eth0 fe80::1\nucast eth1 fe80::f001\n"
    assert with_node(text, "n2", [("eth1", "fe80::2")]).endswith("ucast eth1 fe80::f001\nucast eth1 fe80::2\n")


def test_the_last_line_of_each_family_stays() -> None:
    text = "node n1 n2\nucast eth0 10.0.0.2\nucast eth0 fd00::2\n"
    alone = without_node(text, "n2", ["10.0.0.2", "fd00::2"], [("eth0", "10.0.0.1"), ("eth0", "fd00::1")])
    assert alone == "node n1\nucast eth0 10.0.0.1\nucast eth0 fd00::1\n"


def test_address_change_accepts_any_notation_but_not_another_family() -> None:
    assert with_moved_address("ucast6 eth0 FD00:0::2 # n2\n", "fd00::2", "fd00::7") == "ucast6 eth0 fd00::7 # n2\n"
    with pytest.raises(CannotChange, match="have different address families"):
        with_moved_address("ucast eth0 10.0.0.2\n", "10.0.0.2", "fd00::2")


def test_rejected_sender_is_identified_by_address() -> None:
    refusals = Refusals()
    refusals.count("[fd00::2]:694", "wrong digest", Milliseconds(0))
    assert [sender.address for sender in refusals.recent(Milliseconds(1))] == ["fd00::2"]
