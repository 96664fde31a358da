"""Interpretation of the cmap keys of a running Corosync."""

import pytest

from heartbeat.corosync.events import RingNode, RingSettings
from heartbeat.corosync.runtime_config import RingUnusable, is_encrypted, settings_of

KEYS = {
    "quorum.provider": "corosync_votequorum",
    "nodelist.local_node_pos": 0,
    "nodelist.node.0.name": "a",
    "nodelist.node.0.nodeid": 7,
    "nodelist.node.0.ring0_addr": "192.0.2.1",
    "nodelist.node.1.nodeid": 3,
    "nodelist.node.1.ring0_addr": "b.example.com",
    "totem.token": 3000,
    "runtime.config.totem.token": 3650,
    "runtime.config.totem.consensus": 4380,
}


def test_runtime_timeouts_are_used_and_the_name_defaults_to_the_host_name():
    assert settings_of(KEYS, 7, "a") == RingSettings(7, (RingNode(7, "a"), RingNode(3, "b.example.com")), 3650, 4380)


@pytest.mark.parametrize(
    ("changed", "said"),
    [
        ({"quorum.provider": None}, "votequorum is not enabled"),
        ({"nodelist.node.0.name": "c"}, "Corosync identifies this node as c; expected the nodelist entry with nodeid"),
        ({"nodelist.node.0.nodeid": 8}, "not in the running Corosync's nodelist"),
        ({"nodelist.node.1.name": "A"}, "two nodes have the name a"),
        ({"nodelist.node.1.name": "b c"}, "node 3 has the invalid name 'b c'"),
        ({"nodelist.node.1.ring0_addr": "fd00::2"}, "the node 3 has no name"),
        ({"nodelist.node.1.nodeid": None}, "the node b.example.com has no nodeid"),
    ],
)
def test_unusable_corosync_configuration_is_rejected(changed, said):
    with pytest.raises(RingUnusable, match=said):
        settings_of({key: value for key, value in (KEYS | changed).items() if value is not None}, 7, "a")


@pytest.mark.parametrize(
    ("totem", "encrypts"),
    [
        ({}, False),
        ({"crypto_hash": "sha256"}, False),
        ({"crypto_cipher": "aes128"}, True),
        ({"secauth": "on"}, True),
        ({"secauth": "on", "crypto_cipher": "none"}, False),
        ({"secauth": "on", "transport": "udpu"}, False),
    ],
)
def test_encryption_is_detected(totem, encrypts):
    assert is_encrypted({f"totem.{key}": value for key, value in totem.items()}) == encrypts
