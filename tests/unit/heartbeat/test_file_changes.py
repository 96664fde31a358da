"""Edits to ha.cf and authkeys that preserve existing content, and the settings that a running node reloads."""

from pathlib import Path

import pytest

from heartbeat.config.authkeys import AuthKeys, parse_authkeys
from heartbeat.config.authkeys_editing import with_active_key, with_key, without_others
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf
from heartbeat.config.ha_cf_editing import CannotChange, with_moved_address, with_node
from heartbeat.config.reload_diff import compare_config, compare_keys
from heartbeat.crypto.key_wrapping import BadBox, WrappingKeyPair, new_secret, wrap_key
from heartbeat.daemon.reload import ActiveConfig, prepare_reload
from heartbeat.file_changes import AddNode, FileChange, ReloadResult, RemoveNode, TakeFiles
from ipc.files.node_directories import NodeDirectories

HA_CF = """\
# two rooms
node  n1 n2   # the old ones
ucast eth0 10.0.0.1
ucast eth0 10.0.0.2  # n2
udpport 700
ucast eth1 10.1.0.1
UCAST eth0 10.0.0.1
keepalive 1
"""


def test_a_node_is_added_beside_the_others() -> None:
    changed = with_node(HA_CF, "n3", [("eth0", "10.0.0.3"), ("eth1", "10.1.0.3")])
    assert changed == HA_CF.replace("the old ones\n", "the old ones\nnode n3\n").replace(
        "# n2\n", "# n2\nucast eth0 10.0.0.3\n"
    ).replace("eth1 10.1.0.1\n", "eth1 10.1.0.1\nucast eth1 10.1.0.3\n").replace(
        "UCAST eth0 10.0.0.1\n", "UCAST eth0 10.0.0.1\nucast eth0 10.0.0.3\n"
    )
    assert with_node(changed, "n3", [("eth0", "10.0.0.3")]) == changed
    assert with_node("node n1", "n2", []) == "node n1\nnode n2\n"
    assert with_node("node n1\r\n", "n2", []) == "node n1\r\nnode n2\r\n"
    with pytest.raises(
        CannotChange, match=r"eth7 has no ucast line in ha.cf; interfaces with a ucast line: eth0, eth1"
    ):
        with_node(HA_CF, "n3", [("eth7", "192.0.2.3")])


def test_new_address_is_matched_to_its_link_despite_different_interface_names() -> None:
    here = with_node(HA_CF, "n3", [("ens3", "10.0.0.3"), ("eth0", "10.1.0.3")])
    assert here == with_node(HA_CF, "n3", [("eth0", "10.0.0.3"), ("eth1", "10.1.0.3")])
    by_name = "node n1\nucast eth0 n1\nucast eth1 n1-direct\n"
    assert with_node(by_name, "n2", [("eth1", "10.1.0.2")]).endswith("n1-direct\nucast eth1 10.1.0.2\n")


def test_a_node_gets_another_address() -> None:
    moved = with_moved_address(HA_CF, "10.0.0.1", "10.0.0.9")
    assert moved == HA_CF.replace("10.0.0.1", "10.0.0.9")
    assert with_moved_address(moved, "10.0.0.1", "10.0.0.9") == moved
    with pytest.raises(CannotChange, match="no ucast line has the address"):
        with_moved_address(HA_CF, "10.0.0", "10.0.0.9")


def keys(data: bytes) -> AuthKeys:
    found = parse_authkeys(data, Path("authkeys")).keys
    assert found is not None
    return found


def test_adding_and_removing_keys_preserves_comments() -> None:
    data = b"# ours\nauth 1 # the first\n1 sha1 secret\n# end"
    secret = new_secret()
    added = with_key(data, keys(data), 2, secret)
    assert added == b"# ours\nauth 1 # the first\n1 sha1 secret\n2 aes256-gcm " + secret + b"\n# end"
    assert with_key(added, keys(added), 2, secret) == added
    with pytest.raises(CannotChange, match="a different key with number 2 already exists"):
        with_key(added, keys(added), 2, new_secret())
    with pytest.raises(CannotChange, match="the active key on this node is 1, not 2"):
        without_others(added, keys(added), 2)
    with pytest.raises(CannotChange, match="key 3 does not exist on this node"):
        with_active_key(added, keys(added), 3)
    sealing = with_active_key(added, keys(added), 2)
    assert sealing == added.replace(b"auth 1", b"auth 2")
    left = without_others(sealing, keys(sealing), 2)
    assert left == b"# ours\nauth 2 # the first\n2 aes256-gcm " + secret + b"\n# end"
    assert compare_keys(keys(data), keys(left)) == ("key 1: removed", "key 2: added", "auth: 2 (was 1)")


def test_key_is_encrypted_for_one_node() -> None:
    one, other, secret = WrappingKeyPair(), WrappingKeyPair(), new_secret()
    shown = one.show(keys(b"auth 1\n1 sha1 secret"))
    box = wrap_key(secret, shown.lock)
    assert one.open(box) == secret
    assert secret not in box
    for lock, wrong in ((other, box), (one, box[:-1]), (one, b"")):
        with pytest.raises(BadBox):
            lock.open(wrong)
    marks = [WrappingKeyPair().show(keys(b"auth 1\n1 sha1 " + word)).keys[0].mark for word in (b"secret", b"another")]
    assert marks[0] == shown.keys[0].mark != marks[1]


@pytest.mark.parametrize(
    ("change", "changes"),
    [
        (RemoveNode("n2"), ("node removed: n2",)),
        (RemoveNode("n1"), ()),  # it is the one that leaves, and works until it has
        (AddNode("n3", (("lo", "127.0.0.3"),)), ("node added: n3", "link added: ucast lo 127.0.0.3")),
    ],
)
def test_dry_run_reports_the_effect_of_a_change(tmp_path: Path, change: FileChange, changes: tuple[str, ...]) -> None:
    directories = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path)
    text = "auto_failback on\nnode n1 n2\nucast lo 127.0.0.1\nucast lo 127.0.0.2\n"
    (tmp_path / "ha.cf").write_text(text)
    (tmp_path / "authkeys").write_text("auth 1\n1 sha1 secret\n")
    (tmp_path / "authkeys").chmod(0o600)
    running = ActiveConfig("n1", None, directories, config(text), keys(b"auth 1\n1 sha1 secret"), ())
    told = prepare_reload(TakeFiles(7, change, trial=True), running, WrappingKeyPair())
    assert isinstance(told, ReloadResult)
    assert (told.number, told.ok, told.changes, told.problems) == (7, True, changes, ())
    assert (tmp_path / "ha.cf").read_text() == text


def config(text: str) -> HaConfig:
    found = parse_ha_cf(text.encode(), Path("ha.cf"), "n1").config
    assert found is not None
    return found


def test_reload_applies_nodes_links_and_pings_and_lists_other_changes() -> None:
    running = config("node n1 n2\nbcast eth0\nauto_failback on\nping 10.0.0.254")
    file = config("node n1 n3\nmcast eth1 225.0.0.1 694 1 0\nauto_failback off\ndeadtime 9\nstop-grace 2\nrtprio 3")
    compared = compare_config(running, file)
    assert compared.changes == (
        "node added: n3",
        "node removed: n2",
        "link added: mcast eth1 225.0.0.1",
        "link removed: bcast eth0",
        "ping removed: 10.0.0.254",
    )
    assert compared.later == (
        "warntime: 4500ms (currently 15000ms)",
        "deadtime: 9000ms (currently 30000ms)",
        "initdead: 18000ms (currently 60000ms)",
        "rtprio: 3 (currently none)",
        "stop-grace: 2000ms (currently none)",
    )
    assert (compared.config.nodes, compared.config.links) == (file.nodes, file.links)
    assert compared.config.deadtime == running.deadtime
