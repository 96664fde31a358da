"""Health names the passive-node faults of public reports, and a client confirms each verdict by a real failover."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from tests.lab.debian_site import cluster
from tests.lab.health.reported_faults import ADDRESSES, APPLICATION, CLIENTS, FAULTS, PACKAGES, PREPARE
from tests.unit.manage.failover_readiness.certificates import certificate_and_key

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(2400),
    pytest.mark.long(seconds=600, watches=("manage/resources/service_files/",)),
]

MONITOR = "op monitor interval=1h timeout=60s"
UNITS = {"ng": "nginx", "ap": "apache2", "lb": "haproxy", "db": "mariadb", "kv": "redis-server", "py": "app"}
SERVICES = "".join(
    f"primitive {name}-ip IPaddr2 ip={ADDRESSES[name]} {MONITOR}\n"
    f"primitive {name}-unit systemd:{unit} {MONITOR} meta immediate-monitor=false\n"
    for name, unit in UNITS.items()
)
SERVICES += f"""
rsc_defaults resource-stickiness=100 start-retry-delay=0
op_defaults timeout=120s
primitive db-fs Filesystem device=/lab/db directory=/srv/db fstype=none options=bind {MONITOR}
primitive kv-fs Filesystem device=/lab/kv directory=/srv/kv fstype=none options=bind {MONITOR}
group ng ng-ip ng-unit
group ap ap-ip ap-unit
group lb lb-unit lb-ip
group db db-fs db-ip db-unit
group kv kv-fs kv-ip kv-unit meta disposable-data=/var/lib/redis
group py py-ip py-unit
"""
DATA = """mariadb -e "CREATE DATABASE app; CREATE TABLE app.events (ts TIMESTAMP);
  INSERT INTO app.events VALUES ('2020-01-01 12:00:00'); GRANT ALL ON app.* TO app IDENTIFIED BY 'apppw'"
"""
KEY = "redis-cli --no-auth-warning -a adminpw set k kept; rm -rf /srv/kv/appendonlydir"


@pytest.fixture
def site():
    with cluster(2, packages=PACKAGES) as site:
        shared = site.lab.directory
        (shared / "app.py").write_text(APPLICATION)
        (shared / "expired.crt").write_bytes(certificate_and_key(days=-1)[0])
        for name, content in zip(("app.crt", "app.key"), certificate_and_key(days=30), strict=True):
            (shared / name).write_bytes(content)
        site.everywhere(f"ln -sfn /usr/share/zoneinfo/Etc/UTC /etc/localtime\n{PREPARE}")
        site.do("mkdir /lab/db; cp -a /var/lib/mysql /lab/db; install -d -o redis /lab/kv; crm node standby node2")
        site.do("systemd-run python3 /lab/app.py 8001")
        site.configure(SERVICES)
        site.settle()
        site.do(f"{DATA}\n{KEY}\ncrm -w node online node2")
        site.lab.client.boot()
        yield site


def alarms(site):
    """Return the text of the `risk` and `wrong` findings about each group."""
    for _ in range(5):
        site.settle()
        findings = json.loads(site.ask("crm cluster health --json 2>/dev/null", "node1"))["findings"]
        if not any("not-run" in each["code"] or "did not answer" in each["text"] for each in findings):
            break
    found = {}
    for each in (each for each in findings if each["level"] in ("risk", "wrong")):
        for name in {resource.partition("-")[0] for resource in each["resources"]} & UNITS.keys():
            found[name] = f"{found.get(name, '')}{each['text']}\n"
    return found


def is_served(site, name):
    """Return whether a client gets the right answers. A simple unit counts as started before it listens."""
    script = CLIENTS[name].replace("/lab/", f"{site.lab.directory}/")
    attempts = ["bash", "-c", 'for n in 1 2 3; do bash -ec "$0" && exit; sleep 1; done; exit 1', script]
    return site.lab.client.run(attempts, check=False).returncode == 0


def fail_over(site, node):
    """Leave the groups no other node than `node`, and return those that do not serve a client there."""
    other = {"node1": "node2", "node2": "node1"}[node]
    site.do(f"crm -F node online {node}; crm -F node standby {other}")
    site.settle()
    assert not any(other in site.where(f"{name}-unit") for name in UNITS)
    with ThreadPoolExecutor() as pool:
        served = dict(zip(UNITS, pool.map(partial(is_served, site), UNITS), strict=True))
    return {name for name in UNITS if not served[name]}


def test_health_names_the_faults_that_clients_then_see(site):
    assert alarms(site) == {}
    assert fail_over(site, "node2") == set()
    missed = set()
    for faults in (FAULTS[first::5] for first in range(5)):
        assert fail_over(site, "node1") == set()
        site.do("crm resource cleanup; crm node online node2")
        assert alarms(site) == {}
        site.do("\n".join([*(each.inject for each in faults), "systemctl daemon-reload"]), "node2")
        found = alarms(site)
        print(*found.values(), sep="", flush=True)  # noqa: T201 - pytest shows it with a failure
        missed |= {each.source for each in faults if not re.search(each.named, found.get(each.service, ""))}
        assert fail_over(site, "node2") == {each.service for each in faults} == set(UNITS)
        site.ask("redis-cli -a adminpw config set save ''", "node2")  # Redis does not stop while it cannot save.
        fail_over(site, "node1")
        site.do("\n".join(each.repair for each in faults), "node2")
        site.do("\n".join([KEY, *(f"crm resource copy-files {name} --from node1 2>&1" for name in UNITS)]), "node1")
        site.do("crm resource cleanup")
    assert missed == set()
    assert fail_over(site, "node2") == set()
