"""Runs the manual's recipes for an own application and for MariaDB, unchanged, on Debian with systemd."""

import json
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.lab.debian_site import Site, cluster
from tests.lab.plain_site import DEADTIME_S, join_line
from tests.lab.services.test_wizards_on_debian import AS_IN_THE_EXAMPLES, DISK, client, provide_examples
from tests.manual import block

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(
        seconds=300,
        watches=(
            "docs/user/applications.md",
            "manage/wizards/",
            "lrmd/systemd/",
            "manage/resources/operations/resource_move.py",
        ),
    ),
]
USER = "useradd --system --uid 900 shop"
APPLICATION = r"""
install -d /opt/shop/pages; echo 'the shop' >/opt/shop/pages/health
printf '#!/bin/sh -e\nsleep 1; test ! -e /run/broken\nexec busybox httpd -f -p 127.0.0.1:8080 -h /opt/shop/pages\n' \
    >/opt/shop/serve
printf '#!/bin/sh\nexec sleep 600\n' >/opt/shop/nightly; chmod +x /opt/shop/serve /opt/shop/nightly
cd /etc/systemd/system
printf '[Service]\nUser=shop\nExecStart=/opt/shop/serve\n[Install]\nWantedBy=multi-user.target\n' >shop.service
printf '[Service]\nType=oneshot\nUser=shop\nExecStart=/opt/shop/nightly\n' >shop-nightly.service
printf '[Timer]\nOnCalendar=yearly\nPersistent=true\n[Install]\nWantedBy=timers.target\n' >shop-nightly.timer
systemctl enable --now shop shop-nightly.timer
"""
CERTIFICATE = """
cd /run; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout ca.key -out ca.pem 2>/dev/null
echo '{"pebble": {"listenAddress": "127.0.0.1:14000",
    "certificate": "/run/ca.pem", "privateKey": "/run/ca.key"}}' >ca.json
systemd-run -E PEBBLE_VA_ALWAYS_VALID=1 -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /run/ca.json
until ss -Htln sport 14000 | grep -q .; do sleep 0.1; done
certbot certonly -n --standalone -d shop.example.com --server https://127.0.0.1:14000/dir --no-verify-ssl \
    --agree-tos --register-unsafely-without-email
"""
"""Gets a certificate from Pebble, an ACME server for tests that runs on the node."""
GALERA_KEY = "/etc/mysql/galera.pem"
ORDERS = """
create database shop; create table shop.orders (id int primary key); insert into shop.orders values (1);
create user shop identified by 'secret'; grant all on shop.* to shop;
"""


@contextmanager
def example_site(count: int, *packages: str) -> Iterator[Site]:
    """Yield a cluster on which the packages' units are enabled and running, as after their installation."""
    with cluster(count, packages=packages, units=AS_IN_THE_EXAMPLES) as site:
        provide_examples(site)
        site.do("crm configure monitor power 10min; crm cluster fence-test")
        yield site
        assert site.lab.double_mounts == []


def sql(site: Site, address: str, text: str) -> list[str]:
    return client(site, f"timeout 10 mariadb -Nh {address} -u shop -psecret shop -e '{text}'").split()


def page(site: Site) -> str:
    return client(site, "curl --silent --insecure --noproxy '*' --max-time 5 https://192.0.2.10/health")


def serial(site: Site) -> str:
    return client(site, "timeout 5 openssl s_client -connect 192.0.2.10:443 </dev/null | openssl x509 -noout -serial")


def assert_no_alarm(site: Site) -> None:
    site.assert_ready_to_fail_over()
    findings = json.loads(site.ask("crm cluster health --json 2>/dev/null"))["findings"]
    alarms = [(each["code"], each["text"]) for each in findings if each["level"] in ("risk", "wrong")]
    assert alarms == []


def main_pid(site: Site, unit: str, node: str) -> str:
    return site.do(f"systemctl show {unit} -p MainPID --value", node).strip()


def replace_machine(site: Site, name: str) -> None:
    site.power_off(name)
    site.replace(name)
    time.sleep(DEADTIME_S)  # Until then, a join is rejected because the old machine has sent heartbeats.
    site.boot(name)
    site.install([name], shared=False)


def prepare_node(site: Site, name: str) -> None:
    site.do(USER, name)
    site.do(block("applications.md", "stop the units that the packages have started"), name)
    site.do(block("applications.md", "has the same UID, and stop the server"), name)


@pytest.fixture
def site() -> Iterator[Site]:
    if not all(Path(f"/usr/bin/{name}").exists() for name in ("pebble", "busybox")):
        pytest.skip("needs Debian's pebble and busybox")
    with example_site(2, "haproxy", "certbot", "mariadb-server") as made:
        made.do(f"mkfs.ext4 -q -F {DISK}")
        yield made


def set_up_both_services(site: Site) -> None:
    """Follow the manual on node2, to which the scheduler would not give both services by itself."""
    site.do("systemctl start mariadb haproxy; mariadb", "node2", stdin=ORDERS)
    prepare_node(site, "node2")
    site.do(APPLICATION + CERTIFICATE, "node2")
    shop = [
        block("applications.md", "On node1, configure HAProxy"),
        block("applications.md", "Create the service on node1"),
        block("applications.md", "Install this hook there"),
    ]
    database = [
        block("applications.md", "copy the data to the disk"),
        block("applications.md", "Create the database service"),
    ]
    health = block("applications.md", "reports the files that differ")
    assert sum(len(re.findall(r"(?m)^crm ", each.text)) for each in (*shop, *database, health)) <= 6

    site.do("systemctl start haproxy", "node1")
    refusal = site.ask(shop[1].commands[0], "node2")
    assert "haproxy is already running on node1" in refusal
    assert "Run 'systemctl stop haproxy' on node1" in refusal
    prepare_node(site, "node1")
    for each in (*shop, *database):
        assert "WARNING" not in site.do(f"exec 2>&1\n{each.text}", "node2")
    assert (site.where("g-shop"), site.where("g-db")) == (["node2"], ["node2"])
    assert (page(site), sql(site, "192.0.2.11", "select id from orders")) == ("the shop\n", ["1"])
    assert_no_alarm(site)
    site.do(health)


def test_the_services_survive_a_renewal_a_replaced_node_and_a_power_cut(site: Site) -> None:
    set_up_both_services(site)
    first = serial(site)
    site.do("certbot renew --force-renewal --no-random-sleep-on-renew --no-verify-ssl", "node2")
    site.wait("the new certificate is served", lambda: serial(site) not in ("", first))
    renewed = serial(site)
    assert site.everywhere("cksum /etc/letsencrypt/shop.pem") == [site.do("cksum /etc/letsencrypt/shop.pem")] * 2
    assert_no_alarm(site)

    replace_machine(site, "node1")
    prepare_node(site, "node1")
    site.do(f"pacekeeper {join_line(site.do('crm cluster add', 'node2'))} --standby -y", "node1")
    site.do("crm resource copy-files g-shop; crm resource copy-files g-db", "node2")
    site.do("crm resource diff-files g-shop; crm resource diff-files g-db; crm --wait node online node1", "node2")
    assert_no_alarm(site)
    assert (site.where("g-shop"), site.where("g-db")) == (["node2"], ["node2"])

    assert sql(site, "192.0.2.11", "insert into orders values (2); select count(*) from orders") == ["2"]
    site.power_cut("node2")
    site.wait("node1 serves the orders", lambda: sql(site, "192.0.2.11", "select id from orders") == ["1", "2"])
    site.wait("node1 serves the shop", lambda: page(site) == "the shop\n")
    assert serial(site) == renewed


def test_frozen_and_crashing_services_are_recovered(site: Site) -> None:
    set_up_both_services(site)
    units = ("shop", "mariadb")

    def pids() -> set[str]:
        return {main_pid(site, unit, "node2") for unit in units}

    before = pids()
    site.do(f"kill -STOP {' '.join(before)}; sleep 15; kill -CONT {' '.join(before)}", "node2")  # spans a monitor
    site.settle()
    assert (pids(), site.do("crm resource failures")) == (before, "No failed operations.\n")
    site.do(f"kill -STOP {' '.join(before)}", "node2")
    site.wait("both are restarted", lambda: pids().isdisjoint({*before, "0"}))
    site.wait("both serve", lambda: page(site) and sql(site, "192.0.2.11", "select id from orders") == ["1"])
    site.do("crm --wait resource cleanup")

    site.do("systemctl start --no-block shop-nightly", "node2")
    site.wait("the job runs", lambda: site["node2"].runs("shop-nightly"))
    site.do("crm resource move g-shop node1")
    assert not any(site[name].runs("shop-nightly") for name in site.names)

    # Without the check, the start succeeds before the application crashes.
    site.do("crm --wait resource param shop delete check_url; touch /run/broken", "node2")
    assert "monitor of shop failed on node2" in site.ask("crm resource move g-shop node2 && echo SUCCESS")
    assert site.where("g-shop") == ["node1"]
    site.wait("node1 serves again", lambda: page(site))

    site.do("touch /run/broken; systemctl kill shop --signal KILL", "node1")
    site.says("crm resource failures shop", "shop on node1: failed 3 times")
    site.do("rm /run/broken", "node2")
    site.wait("node2 serves without a command", lambda: page(site) and site["node2"].runs("shop"))
    assert not site.lab.fencings


def test_galera_survives_a_power_cut_and_a_replaced_node() -> None:
    def wait_for_all() -> None:
        size = "select variable_value from information_schema.global_status where variable_name = 'wsrep_cluster_size'"
        site.says(f'mariadb -Ne "{size}"', "3\n")
        site.wait("all are promoted", lambda: site.ask("crm_resource --locate -r galeras").count("Promoted") == 3)

    prepare = block("applications.md", "configure the replication with TLS")
    with example_site(3, "mariadb-server", "stunnel4", "resource-agents") as site:
        site.everywhere(prepare)
        site.do(block("applications.md", "create the key with which"))
        assert "WARNING" not in site.configure(block("applications.md", "Define the Galera resources"))
        wait_for_all()
        site.do("mariadb", stdin=ORDERS)
        assert_no_alarm(site)
        stranger = site.ask("sleep 1 | openssl s_client -tls1_2 -connect node2:4567 2>&1")
        assert "CN = galera" in stranger
        assert "alert handshake failure" in stranger

        lost = site.wait_running("galera-ip")
        replaced = next(name for name in reversed(site.names) if name != lost)
        replace_machine(site, replaced)
        site.do(prepare, replaced)
        site.do(f"install -m 600 -o mysql /dev/stdin {GALERA_KEY}", replaced, stdin=site.do(f"cat {GALERA_KEY}", lost))
        site.do(f"pacekeeper {join_line(site.do('crm cluster add', lost))} -y", replaced)
        wait_for_all()
        assert_no_alarm(site)

        assert sql(site, "192.0.2.12", "insert into orders values (2); select count(*) from orders") == ["2"]
        site.power_cut(lost)
        site.wait("the orders are served", lambda: sql(site, "192.0.2.12", "select id from orders") == ["1", "2"])
        site.wait(f"{lost} is reset", lambda: site[lost].is_on)
        site.boot(lost)
        wait_for_all()
        assert site.do("mariadb -Ne 'select id from shop.orders'", replaced).split() == ["1", "2"]
