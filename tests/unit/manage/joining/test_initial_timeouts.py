"""The timeouts that setup and a stack switch write."""

from pathlib import Path

import pytest

from crmsh.levels.setup.cluster_init_options import for_new_cluster, parse_arguments
from heartbeat.config.corosync_conf import parse
from heartbeat.config.ha_cf import parse_ha_cf
from heartbeat.corosync.timeouts import read_timeouts
from manage.importers.pacemaker_and_heartbeat.corosync_conf import read_corosync_conf
from manage.nodes.joining.messages import Interface
from manage.nodes.joining.static_cluster import static_files
from manage.stack.corosync.link_settings import ping_risks, read_links
from manage.stack.procedures.stack_config_conversion import ha_cf_for_heartbeat

NODES = {"n1": ("10.0.0.1",), "n2": ("10.0.0.2",)}
LINKS = (Interface("eth0", "10.0.0.1", 24, 1500),)


def files(options, engine="heartbeat"):
    given = for_new_cluster(parse_arguments(options.split()))
    timing = {"deadtime_s": given.deadtime_s, "defaults": given.default_timeouts}
    made = static_files(NODES, "n1", LINKS, "k" * 32, name="shop", engine=engine, **timing)
    return {file.name: file.content for file in made}


def times(content):
    config = parse_ha_cf(content, Path("ha.cf"), "n1").config
    return config.keepalive, config.deadtime, config.initdead


@pytest.mark.parametrize(
    ("options", "native", "token_ms"),
    [
        ("", (500, 12_000, 150_000), 9000),
        ("--fast-failover", (500, 3000, 30_000), 3000),
        ("--deadtime 30", (5000, 30_000, 150_000), 30_000),
        ("--fast-failover --deadtime 6", (1000, 6000, 30_000), 6000),
    ],
)
def test_options_select_the_timeouts_and_a_stack_switch_keeps_them(options, native, token_ms):
    assert times(files(options)["ha.cf"]) == native
    ring = files(options, "corosync")
    conf = ring["corosync.conf"].decode()
    assert read_timeouts(parse(conf)).token_ms == token_ms
    corosync = read_corosync_conf(conf, "corosync.conf")
    switched = ha_cf_for_heartbeat(ring["ha.cf"].decode(), times(ring["ha.cf"])[2], corosync, "n1", LINKS)
    assert times(switched.encode()) == native


def test_fast_failover_keeps_the_key_so_that_a_node_can_rejoin_a_released_cluster():
    assert files("--fast-failover")["authkeys"] == files("")["authkeys"]


@pytest.mark.parametrize(
    ("options", "interval"), [("", "500"), ("--deadtime 1", "250"), ("--fast-failover --deadtime 10", None)]
)
def test_corosync_pings_often_enough_to_use_a_flapping_link(options, interval):
    root = parse(files(options, "corosync")["corosync.conf"].decode())
    assert read_links(root)[0].options.get("knet_ping_interval") == interval
    assert list(ping_risks(root, 0)) == []
