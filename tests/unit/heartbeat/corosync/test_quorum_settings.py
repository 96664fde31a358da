"""How corosync.conf is interpreted. tests/lab/stack/test_corosync_quorum.py checks the same tables against Corosync."""

import pytest

from heartbeat.config.corosync_conf import BadConf, parse, with_value
from heartbeat.corosync.quorum_settings import read_quorum
from heartbeat.corosync.timeouts import Timeouts, read_timeouts, with_token
from lab.drill.stack_settings import ignored_settings, scenario_of
from manage.drill.quorum import corosync_votes
from manage.drill.random_messages import Request
from manage.stack.corosync import node_list

DEVICE = "device.model=net"
VOTES_NEEDED = [
    (2, "two_node=1", 1),
    (3, "two_node=1", 1),
    (2, "two_node=1 auto_tie_breaker=1", 2),
    (4, DEVICE, 4),
    (4, f"{DEVICE} device.votes=1", 3),
    (3, "expected_votes=7", 4),
    (3, f"{DEVICE} auto_tie_breaker=1", 3),
]
DOES_NOT_START = [
    (2, f"{DEVICE} two_node=1"),
    (2, f"{DEVICE} auto_tie_breaker=1"),
    (3, f"{DEVICE} last_man_standing=1"),
    (3, f"{DEVICE} allow_downscale=1"),
    (3, f"{DEVICE} expected_votes=5"),
    (2, f"{DEVICE} device.votes=1 expected_votes=2"),
    (3, "auto_tie_breaker=1 last_man_standing=1"),
]


def conf(size, options=""):
    text = node_list.new_conf("shop", "n1", ["127.0.0.1"])
    for number in range(2, size + 1):
        text = node_list.with_node(text, f"n{number}", {0: f"127.0.0.{number}"})
    for option in ("two_node=0", *options.split()):
        text = with_value(text, *f"quorum.{option}".split("="))
    return text


@pytest.mark.parametrize(("size", "options", "needed"), VOTES_NEEDED)
def test_votes_needed(size, options, needed):
    quorum = read_quorum(parse(conf(size, options)))
    assert (quorum.votes_needed, quorum.startup_errors) == (needed, ())


@pytest.mark.parametrize(("size", "options"), DOES_NOT_START)
def test_startup_errors(size, options):
    assert len(read_quorum(parse(conf(size, options))).startup_errors) == 1


@pytest.mark.parametrize(
    ("size", "options", "winners", "drawn"),
    [
        (2, "auto_tie_breaker=1 auto_tie_breaker_node=highest", "n2", (False, "highest", 0)),
        (2, "auto_tie_breaker=1 auto_tie_breaker_node=2", "n2", (False, "2", 0)),
        (2, "auto_tie_breaker=1 auto_tie_breaker_node=middle", "", (False, "", 0)),
        (2, "two_node=1 auto_tie_breaker=1", "n1", (False, "lowest", 0)),
        (3, "two_node=1", "n1 n2 n3", (True, "", 0)),
        (4, DEVICE, "n1 n2 n3 n4", (False, "", 3)),
    ],
)
def test_both_drills_agree_on_which_node_has_quorum_alone(size, options, winners, drawn):
    text = conf(size, options)
    quorum = read_quorum(parse(text))
    names = [node.name for node in quorum.nodes]
    votes = corosync_votes(parse(text), [(node.name, node.id) for node in quorum.nodes])
    assert [name for name in names if quorum.has_quorum([name], with_device=True)] == winners.split()
    assert [name for name in names if votes.has_quorum([name], names, names)] == winners.split()
    request = Request(b"", 0, 0, 1, b"engine corosync\n", text)
    scenario, _ = scenario_of(request, names, counts_on_watchdogs=False)
    assert (scenario.corosync.two_node, scenario.corosync.tie_breaker, scenario.corosync.device_votes) == drawn
    assert bool(ignored_settings(request, scenario)) == (options == DEVICE)


def test_two_node_implies_wait_for_all():
    pairs = (read_quorum(parse(conf(2, f"two_node=1 {more}"))) for more in ("", "wait_for_all=0"))
    assert [quorum.wait_for_all for quorum in pairs] == [True, False]


def test_a_value_that_is_not_a_number_is_named():
    with pytest.raises(BadConf, match="two_node 'yes'"):
        read_quorum(parse(conf(2, "two_node=yes")))


def test_default_timeouts():
    assert [read_timeouts(parse(text)).watchdog_ms for text in (conf(2), conf(3), conf(3, DEVICE))] == [
        7000,
        9000,
        39000,
    ]


def test_an_explicit_consensus_follows_the_token():
    text = with_value(conf(2), "totem.consensus", "3600")
    assert read_timeouts(parse(with_token(text, 5000))) == Timeouts(5000, 6000)
    assert read_timeouts(parse(node_list.with_node(text, "n3", {0: "127.0.0.3"}))) == Timeouts(3650, 4380)


@pytest.mark.parametrize(
    ("options", "arbitrates"), [("", True), ("wait_for_all=1", False), ("device.timeout=20000", False)]
)
def test_a_device_arbitrates_only_if_a_lost_vote_is_noticed_in_time(options, arbitrates):
    root = parse(conf(3, f"{DEVICE} {options}"))
    assert read_timeouts(root).device_arbitrates(read_quorum(root)) == arbitrates
