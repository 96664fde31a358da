"""Runs Debian's Patroni and etcd on each node of a lab, in synchronous mode."""

import json
import shutil
import subprocess
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from lab.namespaces.lab import Lab
from lab.namespaces.node import PREFIX, CommandFailed, Node
from tests.drivers.postgresql.clients import HBA_RULE, UNAVAILABLE, Clients

PATRONI_PORT, ETCD_PORT = 8008, 2379


class Timeouts(NamedTuple):
    """Patroni's settings of these names, in seconds."""

    ttl: int
    loop_wait: int
    retry_timeout: int


DEFAULTS = Timeouts(30, 10, 10)
SHORTEST = Timeouts(20, 1, 3)
"""Source: the minimum values in "Dynamic Configuration Settings" of Patroni's manual."""

# Debian's template, with the changes that its comments describe for synchronous mode and pg_rewind.
_CONFIGURE = """\
pg_dropcluster {version} main
echo 'etcd3: {{hosts: "127.0.0.1:2379"}}' >/etc/patroni/dcs.yml
sed -i -E -f - /etc/patroni/config.yml.in <<END
s/^( +ttl:).*/\\1 {timeouts.ttl}/
s/^( +loop_wait:).*/\\1 {timeouts.loop_wait}/
s/^( +retry_timeout:).*/\\1 {timeouts.retry_timeout}/
s/^#( +synchronous_mode:).*/\\1 true/
s/^#(.*(@NETWORK@| rewind:|"rewind))/\\1/
s|^( +)pg_hba:|&\\n\\1- {rule}|
END
pg_createconfig_patroni --hostip={address} --network={address}/{prefix} {version} main
"""
_START = """\
install -d -o postgres -g postgres /run/postgresql
cd /
setsid -f etcd --name {name} --data-dir /var/lib/etcd/lab --initial-cluster {members} \\
    --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{address}:2380 \\
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://{address}:2379 >>/var/log/etcd.log 2>&1
setsid -f runuser -u postgres -- patroni /etc/patroni/*-main.yml >>/var/log/ha-log 2>&1
"""


def missing() -> str:
    """Return the reason why this host cannot run Patroni, or an empty string if it can."""
    has_programs = all(map(shutil.which, ("pg_createconfig_patroni", "etcd", "curl")))
    has_library = Path("/usr/lib/python3/dist-packages/etcd").exists()
    return "" if has_programs and has_library else "needs Debian's patroni, etcd-server, python3-etcd and curl"


def versions() -> str:
    """Describe the installed packages."""
    query = ["dpkg-query", "-Wf", "${Package} ${Version}, ", "patroni", "etcd-server", "postgresql"]
    return subprocess.run(query, capture_output=True, text=True, check=False).stdout.rstrip(", ")


class Patroni:
    """A Patroni cluster and its clients, which connect to the nodes' own addresses."""

    def __init__(self, lab: Lab, timeouts: Timeouts, pause_s: float) -> None:
        """Boot and configure the nodes. etcd and Patroni start now and after each reboot."""
        self.lab = lab
        lab.boot()
        version = max(path.parent.name for path in Path("/etc/postgresql").glob("*/main"))
        for node in lab.nodes.values():
            script = _CONFIGURE.format(
                version=version, timeouts=timeouts, rule=HBA_RULE, address=node.address, prefix=PREFIX
            )
            node.run(["sh", "-ec", script])
        for node in lab.nodes.values():
            node.after_boot.append(partial(self._start, node))
            self._start(node)
        self.clients = Clients(lab, pause_s=pause_s)

    def close(self) -> None:
        """Stop the clients."""
        self.clients.close()

    def wait_until_redundant(self, timeout_s: float) -> str:
        """Wait until all standbys stream and Patroni has recorded a synchronous one. Return the primary."""

        def is_redundant() -> bool:
            time.sleep(0.3)
            with suppress(CommandFailed, *UNAVAILABLE):
                if not (primary := self.clients.primary()):
                    return False
                self._move_etcd_leader_from(primary)
                states = self.clients.standbys(primary)
                return len(states) == len(self.lab.nodes) - 1 and states.get(self._sync_standby(primary)) == "sync"
            return False

        self.lab.wait_for("Patroni has all its standbys", is_redundant, timeout_s)
        return self.clients.primary()

    def switch_over(self, primary: str, target: str) -> None:
        """Send the request that `patronictl switchover` sends, and wait for its result."""
        self._request(primary, PATRONI_PORT, "switchover", {"leader": primary, "candidate": target})

    def _sync_standby(self, primary: str) -> str:
        members = json.loads(self._request(primary, PATRONI_PORT, "cluster"))["members"]
        return next((each["name"] for each in members if each["role"] == "sync_standby"), "")

    def _move_etcd_leader_from(self, name: str) -> None:
        """Give Patroni its best case. If etcd's leader failed too, its successor would renew the primary's lease."""
        status = self._etcd_status(name)
        if status.get("leader") == status["header"]["member_id"]:
            successor = self._etcd_status(min(self.lab.nodes.keys() - {name}))["header"]["member_id"]
            self._request(name, ETCD_PORT, "v3/maintenance/transfer-leadership", {"targetID": successor})

    def _etcd_status(self, name: str) -> dict[str, Any]:
        return dict(json.loads(self._request(name, ETCD_PORT, "v3/maintenance/status", {})))

    def _request(self, name: str, port: int, path: str, body: dict[str, str] | None = None) -> str:
        url = f"http://{self.lab[name].address}:{port}/{path}"
        data = [] if body is None else ["--data", json.dumps(body)]
        return self.lab.client.run(["curl", "-sS", "--fail-with-body", "--max-time", "60", *data, url]).stdout

    def _start(self, node: Node) -> None:
        members = ",".join(f"{name}=http://{each.address}:2380" for name, each in self.lab.nodes.items())
        node.run(["sh", "-ec", _START.format(name=node.name, address=node.address, members=members)])
