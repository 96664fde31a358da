"""The initial configuration files of a cluster, and their adaptation for joining nodes."""

from __future__ import annotations

from pathlib import Path

import msgspec

from heartbeat.config.authkeys import parse_authkeys
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf
from manage.nodes.joining.initial_config import authkeys, ha_cf
from manage.nodes.joining.interface_matching import native_link_offers, with_interface_names
from manage.nodes.joining.messages import Interface, LinkOffer

HERE = [Interface("eth0", "10.0.0.1", 24, 1500), Interface("eth1", "10.1.0.1", 16, 9000)]


def read(text: str) -> HaConfig:
    found = parse_ha_cf(text.encode(), Path("ha.cf"), "n1")
    assert found.problems == ()
    assert found.config is not None
    return found.config


def test_first_node_gets_valid_files() -> None:
    config = read(ha_cf("n1", HERE))
    assert config.nodes == ("n1",)
    assert len(config.links) == 2
    keys = parse_authkeys(authkeys(bytes(range(32))).encode(), Path("authkeys"))
    assert keys.problems == ()
    assert keys.keys is not None
    assert keys.keys.active.method == "aes256-gcm"


def test_a_new_node_is_offered_each_link_once() -> None:
    text = ha_cf("n1", HERE).replace("node n1", "ucast eth0 10.0.0.2\nnode n1 n2\nstreamport 700\nbcast eth1")
    first = LinkOffer("ucast", "eth0", "10.0.0.1", 24, 1500, 694, 700)
    second = LinkOffer("ucast", "eth1", "10.1.0.1", 16, 9000, 694, 700)
    assert native_link_offers(read(text), HERE) == [first, second, msgspec.structs.replace(second, kind="bcast")]
    group = ha_cf("n1", []).replace("node n1", "mcast eth0 225.0.100.1 695 2 0\nnode n1")
    assert native_link_offers(read(group), HERE) == [
        LinkOffer("mcast", "eth0", "10.0.0.1", 24, 1500, 695, 695, "225.0.100.1", 2)
    ]


def test_new_node_uses_its_own_interface_names() -> None:
    text = (
        "node eth0 n2  # eth0\nbcast eth0 eth1 # eth0\n UCAST eth0 10.0.0.2\nmcast eth1 225.0.0.1 694 1 0\n"
        "ucast eth0 eth1\nping eth0\n"
    )
    assert with_interface_names(text, {"eth0": "ens3", "eth1": "eth0"}) == (
        "node eth0 n2  # eth0\nbcast ens3 eth0 # eth0\n UCAST ens3 10.0.0.2\nmcast eth0 225.0.0.1 694 1 0\n"
        "ucast ens3 eth1\nping eth0\n"
    )
