"""The node list in corosync.conf, and the quorum settings that depend on it."""

import pytest

from heartbeat.config.corosync_conf import BadConf, parse, with_value, without_value
from heartbeat.corosync.quorum_settings import read_quorum
from manage.stack.corosync import node_list
from manage.stack.corosync.quorum_device import Device, with_device, without_device

ONE = node_list.new_conf("my shop", "n1", ["10.0.0.1", "fd00::1"])


def added(text, number, wanted_id=0):
    return node_list.with_node(text, f"n{number}", {0: f"10.0.0.{number}", 1: f"fd00::{number}"}, wanted_id)


def votes(text):
    return parse(text).get("quorum.two_node"), read_quorum(parse(text)).votes_needed


def test_two_node_follows_the_number_of_nodes():
    two = added(ONE, 2)
    three = added(two, 3)
    assert [votes(text) for text in (ONE, two, three, node_list.without_node(three, "n1"))] == [
        ("", 1), ("1", 1), ("0", 2), ("1", 1),
    ]  # fmt: skip
    assert node_list.without_node(three, "n3") == two == node_list.without_node(two, "n3")
    assert parse(ONE).get("totem.cluster_name") == "my_shop"


def test_adding_the_same_device_again_changes_nothing():
    text = with_device(ONE, Device("q"))
    for existing in (text, without_value(text, "quorum.two_node")):
        assert with_device(existing, Device("q")) == existing


def test_other_tiebreakers_keep_two_node_off():
    with_third = with_device(added(ONE, 2), Device("q"))
    assert (votes(with_third), votes(added(with_device(ONE, Device("q")), 2))) == (("0", 2), ("0", 2))
    assert without_device(with_third) == added(ONE, 2)
    assert votes(added(with_value(ONE, "quorum.auto_tie_breaker", "1"), 2)) == ("", 2)


def test_explicit_expected_votes_is_updated():
    text = added(added(with_value(ONE, "quorum.expected_votes", "1"), 2), 3)
    assert parse(node_list.without_node(text, "n1")).get("quorum.expected_votes") == "2"


def test_new_node_id_exceeds_all_earlier_ids():
    assert [node.id for node in node_list.listed(parse(added(added(ONE, 2, wanted_id=7), 3)))] == [1, 7, 8]


@pytest.mark.parametrize(
    ("name", "addresses", "told"),
    [
        ("n1", {0: "a", 1: "b"}, "already"),
        ("n2", {0: "a", 1: "fd00:0::1"}, "already used by n1"),
        ("n2", {0: "a"}, "2 links"),
    ],
)
def test_incompatible_node_is_rejected(name, addresses, told):
    with pytest.raises(BadConf, match=told):
        node_list.with_node(ONE, name, addresses)


def test_config_version_is_incremented_only_if_present():
    assert parse(node_list.with_next_version(ONE)).get("totem.config_version") == "2"
    assert node_list.with_next_version("totem {\n}\n") == "totem {\n}\n"
