"""Consistency checks across the nodes of a running cluster."""

from __future__ import annotations

import msgspec

from crmd.messages import NodeFiles
from heartbeat.file_changes import Death, Keys, KeyShown, LinkNow, NarrowPath, NodeSnapshot, RefusedSender, ReloadResult
from manage.health.node_checks.node_consistency import compare, refused_nodes

KEYS = Keys(1, (KeyShown(1, "aes256-gcm", b"one"),), b"")


def member(name: str, other: str) -> NodeFiles:
    """One of two nodes of which all is right."""
    addresses = {"n1": "10.0.0.1", "n2": "10.0.0.2"}
    link = LinkNow("ucast eth0", addresses[name], (other,), (other,), (addresses[other],))
    return NodeFiles(name, ReloadResult(0, True, keys=KEYS, now=NodeSnapshot("1", 1_000_000, ("n1", "n2"), (link,))))


ONE, TWO = member("n1", "n2"), member("n2", "n1")


def told(*members: NodeFiles, off: tuple[str, ...] = ()) -> list[str]:
    return [finding.text for subject in compare(members, off, 10) for finding in subject.findings]


def changed(node: NodeFiles, **values: object) -> NodeFiles:
    return msgspec.structs.replace(node, taken=msgspec.structs.replace(node.taken, **values))


def now(node: NodeFiles, **values: object) -> NodeFiles:
    assert node.taken.now is not None
    return changed(node, now=msgspec.structs.replace(node.taken.now, **values))


def link(node: NodeFiles, **values: object) -> NodeFiles:
    assert node.taken.now is not None
    return now(node, links=(msgspec.structs.replace(node.taken.now.links[0], **values),))


def test_healthy_cluster_has_no_findings() -> None:
    assert told(ONE, TWO) == []
    assert told(ONE, changed(TWO, problems=("ha.cf:3: info: crm has no effect",), severities=("info",))) == []


def test_each_problem_names_its_node() -> None:
    other_keys = Keys(1, (KeyShown(1, "aes256-gcm", b"two"),), b"")
    for two, text in (
        (changed(TWO, problems=("ha.cf:3: warning: x",)), "n2: ha.cf:3: warning: x"),
        (
            changed(TWO, changes=("node added: n3",)),
            "ha.cf or authkeys on n2 has an unapplied change: node added",
        ),
        (changed(TWO, later=("keepalive: 1s",)), "n2: keepalive: 1s"),
        (changed(TWO, keys=other_keys), "the keys in authkeys on n2 differ from those on the other nodes"),
        (now(TWO, nodes=("n2",)), "/etc/ha.d/ha.cf on n2 does not list n1"),
        (now(TWO, clock_ms=1_090_000), "the clocks of n1 and n2 differ by 1 min 30 s"),
        (now(TWO, version="2"), "n1 runs version 1, n2 runs version 2"),
        (link(TWO, heard=()), "n2 receives no heartbeats from n1 on link ucast eth0 (10.0.0.2)"),
        (link(TWO, address="10.0.0.9"), "the address 10.0.0.9 of n2 is missing from ha.cf on n1"),
        (changed(TWO, now=None), "n2 did not report its state"),
    ):
        (found,) = told(ONE, two)
        assert found.startswith(text)
    assert told(link(ONE, connected=()), TWO) == [
        "n1 and n2 exchange heartbeats on ucast eth0, but have no TCP connection"
    ]
    assert told(ONE, TWO, off=("n3",)) == ["n3 is offline"]


def test_link_lost_by_one_node_is_one_finding() -> None:
    assert told(link(ONE, heard=()), link(TWO, heard=())) == ["n1 and n2 cannot reach each other on link ucast eth0"]
    nodes = ("n1", "n2", "n3")
    links = {"n1": (), "n2": ("n3",), "n3": ("n2",)}
    three = [
        NodeFiles(
            name,
            ReloadResult(
                0, True, now=NodeSnapshot("1", 0, nodes, (LinkNow("bcast eth1", "", links[name], links[name]),))
            ),
        )
        for name in nodes
    ]
    assert told(*three) == ["n1 and the other nodes cannot reach each other on link bcast eth1"]


def test_full_disk_is_reported_with_its_node() -> None:
    assert told(ONE, now(TWO, disk="its disk is full")) == [
        "n2 cannot save configuration changes to disk: its disk is full"
    ]


def test_outlier_among_three_clocks_is_reported() -> None:
    three = [now(msgspec.structs.replace(ONE, node=name), links=()) for name in ("n1", "n2", "n3")]
    three[2] = now(three[2], clock_ms=1_300_000)
    assert told(*three) == ["the clock of n3 is 5 min ahead"]
    three[0] = now(three[0], clock_ms=700_000)
    assert told(*three) == ["the clocks of n1 and n3 differ by 10 min"], "nobody can say which is right"


def test_daemon_crash_is_reported_for_a_day() -> None:
    death = Death("crmd", "signal KILL", 900)
    assert told(ONE, now(TWO, deaths=(death,))) == [
        "crmd on n2 exited unexpectedly 1 min 40 s ago (signal KILL) and was restarted"
    ]
    assert told(now(ONE, clock_ms=90_000_000), now(TWO, clock_ms=90_000_000, deaths=(death,))) == []


def test_running_node_with_a_different_key_is_reported() -> None:
    refused = (RefusedSender("10.0.0.3", "wrong digest"), RefusedSender("10.9.9.9", "another cluster's"))
    members = [now(ONE, refused=refused), now(TWO, refused=refused)]
    addresses = {"n3": ("10.0.0.3",), "n4": ("10.0.0.4",)}
    found = refused_nodes(members, list(addresses), addresses.__getitem__)
    assert {node: finding.text for node, finding in found.items()} == {
        "n3": "node n3 is running, but n1, n2 reject its packets: wrong digest"
    }
    assert refused_nodes([ONE, TWO], ["n3"], {}.__getitem__) == {}, "no name is looked up for nothing"


def test_mtu_black_hole_is_reported_once_with_link_and_sizes() -> None:
    one, two = link(ONE, narrow=(NarrowPath("n2", 9000, 1500),)), link(TWO, narrow=(NarrowPath("n1", 9000, 1500),))
    assert told(one, two) == ["link ucast eth0 drops packets of 9000 bytes between n1 and n2 (an MTU of 1500 works)"]


def test_a_failed_ipv6_link_is_reported() -> None:
    one = now(ONE, ipv6_links=(LinkNow("ucast6 eth0", "fd00::1", (), (), ("fd00::2",)),))
    two = now(TWO, ipv6_links=(LinkNow("ucast6 eth0", "fd00::2", (), (), ("fd00::1",)),))
    assert told(one, two) == ["n1 and n2 cannot reach each other on link ucast6 eth0"]
