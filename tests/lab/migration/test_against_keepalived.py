"""Two pairs of nodes run keepalived. One pair is migrated, and then both get the same faults and must behave alike.

Set PACEKEEPER_KEEPALIVED_SEED to replay a sequence.
"""

import os
import re
import shutil
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import pytest

from lab.namespaces.diagnostics import collect_diagnostics
from lab.namespaces.lab import Lab, available
from lab.namespaces.network import Bridge
from lab.namespaces.node import Node
from tests.lab.keepalived_scenarios import (
    FAULTS,
    NODES,
    SCENARIOS,
    SERVE,
    TELL,
    Step,
    sequence,
)
from tests.seeds import first_seed

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]
WATCHES = ("manage/importers/keepalived/", "manage/importers/active_nodes.py", "ocf/track.py", "ocf/routing.py")
HA_CF = "logfile /var/log/ha-log\nkeepalive 1\nwarntime 6\ndeadtime 12\ninitdead 60\nbcast eth0\nnode n1 n2\ncrm yes\n"
KEYS = f"auth 1\n1 aes256-gcm {os.urandom(32).hex()}\n"
CONF = "/etc/keepalived/keepalived.conf"
QUIET_CHECKS = 6
"""The number of check runs without a change after which a pair has settled. A VRRP election lasts up to four."""
ROUNDS = 8
"""The number of times that the cluster may settle in a different state, for example while it waits for deadtime."""
PROGRAMS = {
    TELL: 'echo "$(id -un) $1 $2:$3 $4" >>/var/log/told',
    SERVE: """\
flock -n /run/daemon$1 sh -c "echo daemon$1 >>/run/starts; while sleep 1 && [ -e /run/starts ]; do echo; done" &
[ -n "$1" ] || printf . >>/run/checks
test ! -e /run/broken""",
    "/usr/local/sbin/journalctl": "cat /var/log/keepalived",
}
AT_BOOT = """\
ip link add name uplink up type veth peer name cable; ip link set dev cable up
echo 0 >/run/load; touch /run/checks /run/starts /var/log/told; chmod 666 /var/log/told
ln -sf "$(command -v attrd_updater)" /usr/local/sbin"""
NETWORK = """\
ip -4 -oneline address |
awk '$4 ~ /^10.5.0.1[0-9]/ { print $2, $4; system("grep 00:5e /sys/class/net/" $2 "/address") }'
ip route show table 7 | cut -d' ' -f1-5; ip rule show table 7 | cut -d' ' -f1-4"""


class Router(Node):
    """A node with a second network, lan, for VRRP and the virtual IPs."""

    lan: Bridge | None = None

    def _boot(self) -> None:
        super()._boot()
        self.lan = self.lan or self._switch.second(create=self.name == NODES[0])
        self.lan.connect(self.name, self.pid, "lan", f"10.5.0.{self.name[-1]}", 24)
        self.run(["sh", "-ec", AT_BOOT])

    def _clear(self) -> None:
        super()._clear()
        self.lan.remove_port(self.name)


class Observation(NamedTuple):
    network: dict[str, list[str]]
    """The virtual IPs, virtual MAC addresses, routes and rules of each node."""
    calls: dict[str, list[str]]
    """The states and priorities that each notify script on each node has received in the current step."""


class Pair:
    """Two nodes that run keepalived until they are migrated."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.is_migrated = False
        self.running: set[str] = set()
        self._is_split = False
        self._compared = dict.fromkeys(NODES, 0)
        self._observed = dict.fromkeys(NODES, 0)

    def shell(self, node: str, script: str, stdin: str = "") -> str:
        return self.lab[node].run(["sh", "-c", script], stdin=stdin).stdout

    def start(self, node: str) -> None:
        keepalived = "keepalived --dont-fork --log-console --no-syslog --vrrp >>/var/log/keepalived 2>&1 &"
        self.shell(node, "heartbeat start" if self.is_migrated else keepalived)
        self.running.add(node)

    def stop(self, node: str) -> None:
        keepalived = "p=$(cat /run/keepalived.pid); kill $p; while kill -0 $p; do sleep 0.1; done"
        self.shell(node, "heartbeat stop" if self.is_migrated else keepalived)
        self.running.remove(node)

    def migrate(self) -> None:
        self.lab.start()
        self.lab.wait_for("both are online", lambda: "Online: [ n1 n2 ]" in self.shell("n1", "crm_mon -1 || true"))
        command = f"crm configure import n1={CONF} n2={CONF}"
        assert "db starts on n2, where it was active" in self.shell("n1", f"{command} --dry-run")
        # Both nodes are MASTER of some instance. They drop the final advertisements, so that neither takes over.
        chain = "add table ip stop; add chain ip stop in { type filter hook input priority 0; }"
        for node in NODES:
            self.lab[node].run(["nft", f"{chain}; add rule ip stop in ip protocol {{ ah, vrrp }} drop"])
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.stop, NODES))
        for node in NODES:  # End the daemons, as systemd does when it stops keepalived.
            self.shell(node, "rm /run/starts; for each in /run/daemon*; do flock $each true; done")
        self.observe()
        self.next_step()
        self.shell("n1", f"{command} -y")
        self.is_migrated, self.running = True, set(NODES)

    def has_expected_members(self) -> bool:
        """Return whether the cluster has noticed the current outages."""
        together = " ".join(sorted(self.running))
        return all(
            f"Online: [ {node if self._is_split else together} ]" in self.shell(node, "crm_mon -1 || true")
            for node in self.running
        )

    def perform(self, step: Step) -> None:
        node = self.lab[step.node]
        if step.fault in ("cables", "partition"):
            self._is_split = step.begins
        match step.fault, step.begins:
            case "power", True:
                self.lab.power_cut(node.name)
                self.running.remove(node.name)
            case "power", False:
                node.boot()
                self.start(node.name)
            case "service", _:
                (self.stop if step.begins else self.start)(node.name)
            case "cables", _:
                (node.unplug if step.begins else node.plug)()
                node.lan.set_port(node.name, up=not step.begins)
            case "partition", _:
                rules = "add table ip cut; add chain ip cut {0} {{ type filter hook {0} priority 0; policy drop; }}"
                for hook in ("input", "output"):
                    node.run(["nft", rules.format(hook)])
            case _:
                self.shell(node.name, FAULTS[step.fault][not step.begins].format(own=f"10.5.0.{node.name[-1]}/24"))

    def observe(self) -> Observation:
        calls: dict[str, list[str]] = {}
        for node in NODES:
            lines = self.lab[node].file("/var/log/told").read_text().splitlines()
            self._observed[node] = len(lines)
            for script, call in (line.split(":") for line in lines[self._compared[node] :]):
                calls.setdefault(f"{node} {script}", []).append(call)
        on = (node for node in NODES if self.lab[node].is_on)
        return Observation({node: sorted(self.shell(node, NETWORK).splitlines()) for node in on}, calls)

    def next_step(self) -> None:
        """Forget the calls that were observed. A late call counts towards the next step."""
        self._compared = dict(self._observed)

    def wait_for_checks(self, count: int) -> None:
        """Wait for more runs of the check on each node. Unlike the clock, these slow down with the machine."""
        files = [Path(f"/proc/{self.lab[node].pid}/root/run/checks") for node in self.running]
        goals = {file: file.stat().st_size + count for file in files}
        self.lab.wait_for("the checks run", lambda: all(file.stat().st_size >= goal for file, goal in goals.items()))

    def settle(self) -> Observation:
        seen, quiet = self.observe(), 0
        while quiet < QUIET_CHECKS:
            self.wait_for_checks(2)
            before, seen = seen, self.observe()
            quiet = quiet + 2 if seen == before else 0
        return seen


@contextmanager
def keepalived_pair(text: str) -> Iterator[Pair]:
    if reason := available() or next(
        (f"needs {name}" for name in ("keepalived", "sudo") if not shutil.which(name)), ""
    ):
        pytest.skip(reason)
    with Lab.create(NODES, Router) as lab:
        lab.write_cluster_files(HA_CF, KEYS)
        lab.boot()
        pair = Pair(lab)
        for node in NODES:
            pair.shell(
                node, f"systemctl disable keepalived; id hacluster || useradd --system hacluster; cat >{CONF}", text
            )
            for path, script in PROGRAMS.items():
                pair.shell(node, f"cat >{path}; chmod 755 {path}", f"#!/bin/sh\n{script}\n")
            pair.start(node)
        yield pair


def comparable(seen: Observation, step: Step) -> Observation:
    """Remove the documented difference at a shutdown, and the details that vary between runs of keepalived itself."""
    calls = dict(seen.calls)
    for script in (each for each in calls if each.startswith(step.node)):
        if step.fault in ("power", "service"):  # The priority depends on which weighted checks have a result.
            calls[script] = [re.sub(r" \d+", "", call) for call in calls[script]]
        if (step.fault, calls[script]) == ("service", ["BACKUP", "STOP"]):
            calls[script] = ["STOP"]
        if step.fault == "all addresses" and step.begins:  # The loss of a virtual IP may be noticed first.
            calls[script] = calls[script][-1:]
    return Observation(seen.network, calls)


def compare(original: Pair, imported: Pair, step: Step) -> None:
    for pair in (imported, original):
        pair.next_step()
        pair.perform(step)
    expected = comparable(original.settle(), step)
    sys.stdout.write(f"{step}: {expected}\n")
    imported.wait_for_checks(1)
    found = comparable(imported.observe(), step)
    for _ in range(ROUNDS):
        if found == expected and imported.has_expected_members():
            break
        found = comparable(imported.settle(), step)
    assert found == expected, f"{step}\n{collect_diagnostics(imported.lab.nodes.values(), imported.lab.journal)}"


@pytest.mark.long(seconds=480, watches=WATCHES)
@pytest.mark.parametrize("name", SCENARIOS)
def test_imported_cluster_behaves_like_keepalived(name: str) -> None:
    seed = int(os.environ.get("PACEKEEPER_KEEPALIVED_SEED") or first_seed("the faults"))
    with keepalived_pair(SCENARIOS[name].text) as original, keepalived_pair(SCENARIOS[name].text) as imported:
        for begins in (True, False):  # After this failover, the instances with nopreempt stay on n2.
            original.settle()
            for pair in (original, imported):
                pair.perform(Step("n1", "check", begins))
        before = original.settle()
        assert "lan 10.5.0.101/32" in before.network["n2"]
        assert imported.settle().network == before.network

        imported.migrate()
        after = imported.settle()
        assert after.network == before.network
        assert [after.calls[f"{node} root INSTANCE db"] for node in NODES] == [["BACKUP 150"], ["MASTER 100"]]

        for step in [*sequence(SCENARIOS[name], seed), Step("n1", "partition", True)]:
            compare(original, imported, step)
            for node in imported.running:
                starts = imported.shell(node, "cat /run/starts").split()
                assert len(starts) == len(set(starts)) > 0, "a daemon that a script started has died"
