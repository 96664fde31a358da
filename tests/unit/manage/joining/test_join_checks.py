"""Compatibility checks for a joining node report each problem with a remedy."""

from __future__ import annotations

import msgspec

from manage.nodes.joining.join_checks import (
    about_clocks,
    about_name,
    about_paths,
    about_resolving,
    about_versions,
    same_but_for_case,
)
from manage.nodes.joining.messages import Heard, LinkOffer, Machine

NEW = Machine("n2", "1.2.0", 1_000_000, ())
OLD = msgspec.structs.replace(NEW, name="n1")
LINK = LinkOffer("ucast", "eth0", "10.0.0.1", 24, 1500, 694, 694)
ALL, SMALL, NOTHING = Heard(True, True, True), Heard(True, False, True), Heard(False, False, False)


def test_compatible_machines_have_no_findings() -> None:
    assert [*about_name("n2.example.com"), *about_versions(NEW, OLD), *about_clocks(NEW, OLD, 5)] == []
    assert list(about_resolving("n1", "n2", ["10.0.0.2"], ["10.0.0.2", "10.1.0.2"])) == []
    assert list(about_resolving("n1", "n2", [], ["10.0.0.2"])) == []
    assert list(about_paths("n2", "n1", [LINK], [ALL], [ALL], [1500])) == []


def test_invalid_node_name() -> None:
    for name in ("localhost", "localhost.localdomain", "", "n 2"):
        (finding,) = about_name(name)
        assert finding.refuses
        assert "hostnamectl" in finding.remedy


def test_clock_skew_beyond_network_latency() -> None:
    late = msgspec.structs.replace(OLD, clock_ms=NEW.clock_ms + 90_000)
    (finding,) = about_clocks(NEW, late, 20)
    assert "differ by 1 min 30 s" in finding.text
    assert list(about_clocks(NEW, late, 95_000)) == []


def test_name_resolves_to_another_address() -> None:
    (finding,) = about_resolving("n1", "n2", ["10.0.0.9"], ["10.0.0.2"])
    assert finding.text == "on n1, the name n2 resolves to 10.0.0.9, which does not belong to n2"
    assert finding.remedy == "add '10.0.0.2 n2' to /etc/hosts on n1, and remove any wrong entry"


def test_version_mismatch_is_only_a_warning() -> None:
    (finding,) = about_versions(msgspec.structs.replace(NEW, version="1.3.0"), OLD)
    assert not finding.refuses


def test_a_firewall_is_named_with_its_machine_and_port() -> None:
    texts = [f"{each.text}: {each.remedy}" for each in about_paths("n2", "n1", [LINK], [NOTHING], [ALL], [1500])]
    assert texts == [
        "packets from n1 do not reach n2 on UDP port 694, ucast eth0 of n1 (10.0.0.1): "
        "open UDP port 694 in the firewall of n2",
        "n2 cannot connect to TCP port 694 of n1, ucast eth0 of n1 (10.0.0.1): open TCP port 694 in the firewall of n1",
    ]
    (both,) = about_paths("n2", "n1", [LINK], [NOTHING], [NOTHING], [1500])
    assert both.remedy == "open UDP and TCP port 694 in the firewalls of both machines"


def test_an_mtu_that_the_network_does_not_carry() -> None:
    (finding,) = about_paths("n2", "n1", [LINK], [ALL], [SMALL], [9000])
    assert finding.text.startswith("packets of 9000 bytes, the MTU of n2, do not reach n1")


def test_names_that_differ_in_case_alone() -> None:
    assert same_but_for_case(["n1", "N2"], "n2") == "N2"
    assert same_but_for_case(["n1", "n2"], "n2") == ""


def test_a_cluster_before_release_1_2_is_not_joined() -> None:
    (finding,) = about_versions(NEW, msgspec.structs.replace(OLD, version="1.1.0-e4d20ff0"))
    assert finding.refuses
