"""Test IPv6 links, dual-stack links and MTU black holes between two network namespaces."""

import os
import re
import signal
import subprocess
import sys

import pytest

from heartbeat.file_changes import NarrowPath
from lab.namespaces.waiting import wait_for
from tests.lab.stack.test_heartbeat_links import Cabled, cabled, ip
from tests.unit.heartbeat.fake_child import LARGE, TICK_VARIABLE

__all__ = ["cabled"]

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces need root"),
]

UCAST4 = "ucast eth0 10.98.0.1\nucast eth0 10.98.0.2\n"
UCAST6 = "ucast eth0 fd98::1\nucast eth0 fd98::2\n"


def inside(cabled: Cabled, number: int, *command: str, stdin: str = "") -> str:
    whole = ["ip", "netns", "exec", cabled.namespaces[number - 1], *command]
    return subprocess.run(whole, input=stdin, check=True, capture_output=True, text=True).stdout


def give_ipv6(cabled: Cabled, *, keep_ipv4: bool = False) -> None:
    """The same link-local address on both cables, as VLANs have. All are still tentative when the nodes start."""
    for number, namespace in enumerate(cabled.namespaces, start=1):
        for device, network in (("eth0", "fd98:"), ("eth1", "fd98:1:")):
            ip("-n", namespace, *(["-6"] if keep_ipv4 else []), "addr", "flush", "dev", device)
            ip("-n", namespace, "addr", "add", f"fe80::{number}/64", "dev", device)
            ip("-n", namespace, "addr", "add", f"{network}:{number}/64", "dev", device)


def drop(cabled: Cabled, number: int, what: str, device: str = "eth0") -> None:
    """What comes in there is lost, and nobody says so."""
    chain = f"add chain netdev lab {device} {{ type filter hook ingress device {device} priority 0; }}"
    rules = f"add table netdev lab\n{chain}\nadd rule netdev lab {device} {what} drop\n"
    inside(cabled, number, "nft", "-f", "-", stdin=rules)


def mend(cabled: Cabled, number: int) -> None:
    inside(cabled, number, "nft", "delete", "table", "netdev", "lab")


def log(cabled: Cabled, number: int) -> str:
    return (cabled.directories(number).log / "ha-log").read_text()


def narrow(cabled: Cabled, number: int) -> list[NarrowPath]:
    status = cabled.status(number)
    return [] if status is None else [path for link in status.links for path in link.narrow]


def streams(cabled: Cabled) -> int:
    return len(inside(cabled, 1, "ss", "-Htn", "state", "established").splitlines())


def wait_for_more_messages(cabled: Cabled) -> None:
    before = cabled.counted(1), cabled.counted(2)
    wait_for("more messages", lambda: cabled.counted(1) > before[0] + 50 and cabled.counted(2) > before[1] + 50)


def nothing_was_lost(cabled: Cabled) -> None:
    for number in (1, 2):
        assert cabled.view(number) == ("node1", "node2")
        assert "hole" not in cabled.told(number)
        assert "ViewLost" not in cabled.told(number)


def as_on_a_wire(cabled: Cabled) -> None:
    """Between namespaces the kernel would pass many segments on as one packet."""
    for namespace in cabled.namespaces:
        for device in ("eth0", "eth1"):
            ip("-n", namespace, "link", "set", device, "gso_max_segs", "1")


@pytest.mark.parametrize(
    "link",
    [
        UCAST6,
        "ucast eth0 fe80::1\nucast eth0 fe80::2%eth0\n",
        "mcast eth0 ff12::694 694 1 0\n",
        "mcast6 eth0 ff15::694 694 4 1\n",
    ],
    ids=["ucast", "link-local", "mcast", "routed mcast"],
)
def test_messages_and_crash_announcements_work_without_ipv4(cabled: Cabled, link: str) -> None:
    give_ipv6(cabled)
    cabled.start(link)
    for number, other in ((1, "node2"), (2, "node1")):
        wait_for("a message", lambda n=number, o=other: re.search(rf"delivered {o} \d+ {LARGE}\n", cabled.told(n)))
        assert list(cabled.links(number).values()) == [(other,)]
    wait_for("somebody who would speak", lambda: "last_will.ready" in log(cabled, 2))
    (cabled.directories(2).run / "busy").touch()
    os.kill(cabled.processes[1].pid, signal.SIGKILL)
    wait_for("its last words", lambda: "NodesEmptying(nodes=('node2',))" in cabled.told(1))
    assert "network.refused" not in log(cabled, 1)


def test_packets_that_reach_a_node_at_two_addresses_are_not_reported_as_rejected(cabled: Cabled) -> None:
    """The second address can also be a learned one, which a node used during duplicate address detection."""
    give_ipv6(cabled)
    inside(cabled, 1, "ip", "addr", "add", "fd98::11/64", "dev", "eth0", "nodad")
    cabled.start(f"{UCAST6}ucast eth0 fd98::11\n", **{TICK_VARIABLE: "20"})
    wait_for_more_messages(cabled)
    assert "network.refused" not in log(cabled, 1)


def test_ip_nonlocal_bind_does_not_make_peer_addresses_local(cabled: Cabled) -> None:
    asked = "from heartbeat.network.interfaces import is_local; print(is_local('10.98.0.1'), is_local('10.98.0.2'))"
    inside(cabled, 1, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind")

    assert inside(cabled, 1, sys.executable, "-c", asked) == "True False\n"


def test_kernels_preferred_source_address_is_not_used_as_the_node_address(cabled: Cabled) -> None:
    give_ipv6(cabled)
    for number, namespace in enumerate(cabled.namespaces, start=1):
        ip("-n", namespace, "addr", "add", f"fd98::5{number}/64", "dev", "eth0", "nodad")
    cabled.start(UCAST6)
    wait_for("a message", lambda: re.search(rf"delivered node2 \d+ {LARGE}\n", cabled.told(1)))
    assert "fd98::5" not in inside(cabled, 1, "ss", "-Htan")


@pytest.mark.parametrize(
    ("links", "cuts"),
    [
        (UCAST4 + UCAST6, {"ucast eth0": ("meta protocol ip", "eth0"), "ucast6 eth0": ("meta protocol ip6", "eth0")}),
        (
            "ucast eth0 fe80::1\nucast eth0 fe80::2\nmcast eth1 ff12::694 694 1 0\n",
            {"ucast6 eth0": ("", "eth0"), "mcast eth1 ff12::694": ("", "eth1")},
        ),
    ],
    ids=["both families", "one link-local address twice"],
)
def test_either_link_is_cut_without_the_loss_of_a_member_or_a_message(cabled, links, cuts) -> None:
    give_ipv6(cabled, keep_ipv4=True)
    cabled.start(links, **{TICK_VARIABLE: "10"})
    for name, what in cuts.items():
        wait_for("a stream beside each link", lambda: streams(cabled) == 2)
        wait_for_more_messages(cabled)
        for number in (1, 2):
            drop(cabled, number, *what)
        wait_for("silence on the link", lambda name=name: cabled.links(2)[name] == () and streams(cabled) == 1)
        wait_for_more_messages(cabled)
        for number in (1, 2):
            mend(cabled, number)
    nothing_was_lost(cabled)


@pytest.mark.parametrize(
    ("link", "name"),
    [(UCAST4, "ucast eth0"), ("mcast eth0 ff12::694 694 1 0\n", "mcast eth0 ff12::694")],
    ids=["IPv4", "IPv6"],
)
def test_messages_get_through_a_one_way_mtu_black_hole(cabled, link, name) -> None:
    give_ipv6(cabled, keep_ipv4=True)
    as_on_a_wire(cabled)
    cabled.start(link, **{TICK_VARIABLE: "20"})
    wait_for_more_messages(cabled)
    assert "link.narrow" not in log(cabled, 1)
    drop(cabled, 2, "meta length > 1400")
    wait_for(
        "both know",
        lambda: narrow(cabled, 1) + narrow(cabled, 2) == [NarrowPath(peer, 1500, 1400) for peer in ("node2", "node1")],
    )
    wait_for_more_messages(cabled)
    said = (
        f"MTU problem on {name} between this node and node2: "
        "packets of 1500 bytes are dropped, but packets of 1400 bytes arrive"
    )
    wait_for("the log says it", lambda: said in log(cabled, 1))
    mend(cabled, 2)
    wait_for("it is over", lambda: "link.wide" in log(cabled, 1) and not narrow(cabled, 1) + narrow(cabled, 2))
    nothing_was_lost(cabled)


def test_streams_move_off_a_link_with_an_mtu_problem(cabled: Cabled) -> None:
    give_ipv6(cabled)
    as_on_a_wire(cabled)
    drop(cabled, 2, "", "eth1")
    cabled.start(
        f"{UCAST6}ucast eth1 fd98:1::1\nucast eth1 fd98:1::2\ndeadtime 10\ninitdead 10\n", **{TICK_VARIABLE: "20"}
    )
    wait_for_more_messages(cabled)
    mend(cabled, 2)
    wait_for("a stream beside each link", lambda: streams(cabled) == 2)
    ip("-n", cabled.namespaces[1], "link", "set", "eth0", "mtu", "1300")
    wait_for("it is noticed", lambda: narrow(cabled, 1) == [NarrowPath("node2", 1500, 1280)])
    wait_for_more_messages(cabled)
    sent = re.search(r"bytes_sent:(\d+)", inside(cabled, 1, "ss", "-Htni", "dst", "[fd98:1::2]"))
    assert sent is not None
    assert int(sent[1]) > 1_000_000
    nothing_was_lost(cabled)


def test_path_mtu_discovery_does_not_hide_an_mtu_problem(cabled: Cabled) -> None:
    """The kernel would cut packets by itself from then on."""
    router = f"{cabled.namespaces[0]}r"
    ip("netns", "add", router)
    try:
        ip(
            "netns",
            "exec",
            router,
            "sh",
            "-c",
            "cd /proc/sys/net; echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding",
        )
        for number, namespace in enumerate(cabled.namespaces, start=1):
            ip(
                "-n",
                router,
                "link",
                "add",
                f"to{number}",
                "up",
                "type",
                "veth",
                "peer",
                "name",
                "eth2",
                "netns",
                namespace,
            )
            ip("-n", namespace, "link", "set", "eth2", "up", "gso_max_segs", "1")
            for network, bits, everything in (
                (f"10.97.{number}.", 24, "10.97.0.0/16"),
                (f"fd97:{number}::", 64, "fd97::/16"),
            ):
                ip("-n", router, "addr", "add", f"{network}9/{bits}", "dev", f"to{number}")
                ip("-n", namespace, "addr", "add", f"{network}1/{bits}", "dev", "eth2")
                ip("-n", namespace, "route", "add", everything, "via", f"{network}9")
        ip("-n", router, "route", "add", "10.97.2.1", "dev", "to2", "mtu", "lock", "1400")
        ip("-n", router, "route", "add", "fd97:2::1", "dev", "to2", "mtu", "lock", "1400")
        lines = "".join(f"ucast eth2 10.97.{number}.1\nucast eth2 fd97:{number}::1\n" for number in (1, 2))
        cabled.start(lines, **{TICK_VARIABLE: "20"})
        wait_for("both links are told", lambda: narrow(cabled, 1) == [NarrowPath("node2", 1500, 1400)] * 2)
        wait_for_more_messages(cabled)
        nothing_was_lost(cabled)
    finally:
        ip("netns", "del", router)


def test_recreated_interface_carries_streams_again(cabled: Cabled) -> None:
    give_ipv6(cabled)
    cabled.start("ucast eth0 fe80::1\nucast eth0 fe80::2\nmcast eth1 ff12::694 694 1 0\n", **{TICK_VARIABLE: "20"})
    wait_for("a stream beside each link", lambda: streams(cabled) == 2)
    cabled.replace(0)
    for number, namespace in enumerate(cabled.namespaces, start=1):
        ip("-n", namespace, "addr", "add", f"fe80::{number}/64", "dev", "eth0")
    wait_for("a new stream", lambda: re.search(r"\[fe80::1\]%eth0:\d+ +\[fe80::2\]", inside(cabled, 1, "ss", "-Htn")))
    for number in (1, 2):
        drop(cabled, number, "", "eth1")
    wait_for_more_messages(cabled)
    nothing_was_lost(cabled)
