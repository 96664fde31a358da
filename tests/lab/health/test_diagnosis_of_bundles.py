"""Faults in containers on node2 are identified from node1, without ssh."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab import containers
from tests.lab.conftest import KEYS
from tests.lab.diagnosis import NO_FIREWALL, assert_identified, firewall
from tests.lab.plain_site import PlainSite

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(
        seconds=60, watches=("manage/health/node_checks/", "lrmd/agent_error_output.py", "lrmd/failed_service_logs.py")
    ),
]

HA_CF = "auto_failback on\nkeepalive 1\ndeadtime 15\ninitdead 60\nbcast eth0\nnode node1 node2\n"
PROGRAMS = {
    "bin/no-settings": b"#!/bin/sh\nexec cat /etc/shop.conf\n",
    "bin/crashing": b"#!/bin/sh\nuntil [ -e /crash ]; do sleep 1; done; echo 'panic: no heap, token=abc'; exit 2\n",
}
REDIS = """\
primitive cache ocf:heartbeat:redis op monitor interval=10s role=Promoted op monitor interval=20s role=Unpromoted \
  op start timeout=120s op stop timeout=120s op promote timeout=120s op demote timeout=120s
bundle caches podman image=localhost/redis:7 replicas=2 promoted-max=1 \
  network ip-range-start=172.16.20.131 host-netmask=16 port-mapping id=caches-port port=6379 \
  storage storage-mapping id=caches-data source-dir-root=/var/caches target-dir=/var/lib/redis \
  primitive cache meta notify=true
location first caches -inf: node2
"""


def shell(lab: Lab, line: str, on: str = "node1", stdin: str = "") -> str:
    return lab[on].run(["sh", "-ec", line], stdin=stdin).stdout


def configure(lab: Lab, lines: str) -> None:
    shell(lab, "crm -F configure load update -; crm cluster wait_for_startup 600", stdin=lines)


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    containers.require_podman()
    if reason := available():
        pytest.skip(reason)
    with Lab.create(["node1", "node2"]) as lab:
        lab.write_cluster_files(HA_CF, KEYS)
        lab.boot()
        for node in lab.nodes.values():
            containers.set_up(node)
        containers.add_image(lab["node2"], containers.IMAGE, containers.busybox({}, PROGRAMS))
        lab.start()
        PlainSite(lab).says("crm_mon -1", "Online: [ node1 node2 ]")
        configure(lab, f"primitive power stonith:fence_lab socket={lab.directory}/power pcmk_host_list='node1 node2'")
        configure(lab, "op_defaults timeout=120s")
        yield lab


@contextmanager
def shop(lab: Lab, program: str, image: str = containers.IMAGE) -> Iterator[None]:
    configure(lab, f"bundle shop podman image={image} run-command={program}\nlocation only shop -inf: node1\n")
    try:
        yield
    finally:
        shell(lab, "crm -w resource stop shop; crm -w resource cleanup shop; crm -F configure delete only shop")


def test_new_image_exits_for_a_missing_file(lab):
    with shop(lab, "/bin/no-settings"):
        assert_identified(lab, "/etc/shop.conf.*No such file")


def test_image_is_missing(lab):
    with shop(lab, "/bin/true", "localhost/shop:2"):
        assert_identified(lab, "image localhost/shop:2")


def test_running_container_crashes(lab):
    with shop(lab, "/bin/crashing"):
        shell(lab, "podman exec shop-podman-0 touch /crash || true", "node2")
        PlainSite(lab).says("crm resource failures shop", "shop-podman-0")
        assert_identified(lab, r"panic: no heap, token=\*")


@pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")
def test_replica_is_cut_off(lab):
    programs = ["/usr/bin/redis-server", "/usr/bin/redis-cli", "/usr/bin/redis-check-rdb", "/bin/bash"]
    files = {
        **{each[1:]: Path(each).read_bytes() for each in programs},
        **containers.libraries(*programs),
        "etc/passwd": b"root:x:0:0::/:/bin/sh\nredis:x:999:999::/var/lib/redis:/bin/sh\n",
        "etc/group": b"root:x:0:\nredis:x:999:\n",
        "etc/redis/redis.conf": b"protected-mode no\ndir /var/lib/redis\n",
        "usr/bin/getent": b"#!/bin/sh\ngrep ^$2: /etc/$1\n",
    }
    for node in lab.nodes.values():
        containers.add_image(node, "localhost/redis:7", containers.busybox({}, files))
        shell(lab, "install -d -o 999 /var/caches/caches-0 /var/caches/caches-1", node.name)
    configure(lab, REDIS)
    PlainSite(lab).says("crm_mon -1", "Promoted node1")
    shell(lab, "crm -w configure delete first")
    PlainSite(lab).says("sleep 3; crm cluster health --all", "cache is replicated")

    shell(lab, firewall("forward", "tcp dport 6379 reject with tcp reset"), "node2")
    assert_identified(lab, "cache is not replicated .*node2")
    shell(lab, NO_FIREWALL, "node2")
