"""Changing keys, timeouts, addresses, links and the cluster's name, on fake nodes."""

import pytest

from manage.cib_backend import LiveBackend
from tests.unit.fake_nodes import Killed
from tests.unit.manage.procedures.fake_stacks import OLD_KEY

ADD_LINK = "corosync link add n1=10.0.1.1 n2=10.0.1.2"


@pytest.mark.parametrize("step", range(3))
def test_a_failed_key_rotation_can_be_repeated(native, step):
    native.failing = "n2", step
    assert "n2: No space left" in native.nodes.fails("cluster rotate-key")
    native.nodes.succeeds("cluster rotate-key")
    (text,) = set(native.texts("authkeys"))
    assert OLD_KEY not in text


def test_key_rotation_names_the_offline_node(native):
    native.nodes.stop("n2")
    assert "crm cluster add n2" in native.nodes.succeeds("cluster rotate-key").err
    assert [OLD_KEY in text for text in native.texts("authkeys")] == [False, True]


@pytest.mark.parametrize(("node", "step"), [("n1", 0), ("n2", 0), ("n2", 1)])
def test_a_failed_key_rotation_on_corosync_can_be_repeated(corosync, node, step):
    corosync.failing = node, step
    assert "No space left" in corosync.nodes.fails("cluster rotate-key")
    corosync.nodes.succeeds("cluster rotate-key")
    assert corosync.keys["n1"] == corosync.keys["n2"] != b"old"
    assert not corosync.loaded.get("totem.miss_count_const")


@pytest.mark.parametrize("deadtime", ["300ms", "60"])
@pytest.mark.parametrize("step", range(2))
def test_a_failed_change_of_the_deadtime_can_be_repeated(native, deadtime, step):
    native.failing = "n2", step
    assert "No space left" in native.nodes.fails(f"cluster timing set {deadtime}", force=True)
    native.nodes.succeeds(f"cluster timing set {deadtime}", force=True)
    assert all(f"deadtime {deadtime}\n" in text for text in native.texts("ha.cf"))


def test_the_deadtime_needs_measurements_and_all_nodes(native):
    before = native.texts("ha.cf")
    assert "less than one hour" in native.nodes.fails("cluster timing set 1")
    native.nodes.succeeds("cluster timing set 9 --dry-run")
    native.nodes.stop("n2")
    assert "offline nodes (n2)" in native.nodes.fails("cluster timing set 9", force=True)
    assert native.texts("ha.cf") == before


def test_an_address_change_fails_if_a_member_cannot_write_it(native):
    native.failing = "n2", 0
    assert "n2: No space left" in native.nodes.fails("cluster address 127.0.0.3 127.0.0.4")
    native.nodes.succeeds("cluster address 127.0.0.3 127.0.0.4")
    assert all("127.0.0.4" in text for text in native.texts("ha.cf"))


@pytest.mark.parametrize("node", ["n1", "n2"])
@pytest.mark.parametrize("line", ["cluster timing set 7", ADD_LINK, "cluster rename store"])
def test_a_corosync_change_that_one_member_could_not_write_can_be_repeated(corosync, node, line):
    corosync.failing, before = (node, 0), corosync.file("n1")
    assert "No space left" in corosync.nodes.crm(line).err
    assert corosync.nodes.ran("cfgtool") == []
    corosync.nodes.succeeds(line)
    assert corosync.file("n1") == corosync.file("n2") != before


def test_a_change_that_was_killed_before_the_reload_can_be_repeated(corosync):
    corosync.nodes.kill_at("cfgtool")
    with pytest.raises(Killed):
        corosync.nodes.crm("cluster timing set 7")
    corosync.nodes.succeeds("cluster timing set 7")
    assert corosync.loaded.get("totem.token") == "7000"


@pytest.mark.parametrize("line", ["cluster timing set 7", ADD_LINK, "cluster rename store"])
def test_corosync_conf_is_kept_while_a_node_is_offline(corosync, line):
    corosync.nodes.stop("n2")
    assert "n2" in corosync.nodes.crm(line, force=True).err
    assert corosync.file("n1") == corosync.loaded == corosync.file("n2")


def test_a_link_that_does_not_connect_is_rolled_back(corosync):
    corosync.broken_links.add(1)
    assert "rolled back" in corosync.nodes.fails(ADD_LINK)
    assert "not configured on any interface" in corosync.nodes.fails(ADD_LINK.replace("1.2", "9.2"))
    assert corosync.links == {0: "10.0.0.2"}


def test_the_only_working_link_is_not_removed(corosync):
    corosync.nodes.succeeds(ADD_LINK)
    corosync.broken_links.add(0)
    assert "would split the cluster" in corosync.nodes.fails("corosync link remove 1")
    corosync.nodes.succeeds("corosync link remove 0")
    assert corosync.links == {1: "10.0.1.2"}


def test_the_only_link_moves_to_another_network(corosync):
    corosync.nodes.succeeds("corosync link update 0 n1=10.0.2.1 n2=10.0.2.2")
    assert corosync.links == {0: "10.0.2.2"}


@pytest.mark.parametrize(("option", "name"), [("", "store"), ("--dry-run", "shop")])
def test_a_rename_does_not_reload_corosync(corosync, option, name):
    result = corosync.nodes.succeeds(f"cluster rename store {option}")
    assert (corosync.file("n2").get("totem.cluster_name"), corosync.nodes.ran("cfgtool")) == (name, [])
    assert (b'"store"' in LiveBackend().read()) == ("is now named" in result.err) == (not option)
