"""Compare the exit codes of IPaddr2 with those of Debian's agent. Each case that differs states the reason."""

import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.lab.agent_room import DEBIANS, Room, room

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: network namespaces"),
]
PROVIDERS = [
    pytest.param("pacekeeper", id="ours"),
    pytest.param(
        "heartbeat",
        id="Debian's",
        marks=pytest.mark.skipif(not (DEBIANS / "IPaddr2").exists(), reason="resource-agents is not installed"),
    ),
]
ACTIONS = ("start", "stop", "monitor", "validate-all")
NETWORK = (
    "link set lo up",
    "link add eth0 type veth peer name peer0",
    "link set eth0 up",
    "link set peer0 up",
    "address add 10.11.0.1/24 dev eth0",
)


@dataclass(frozen=True)
class Case:
    """Actions and arguments of ip(8), with the exit codes of the actions."""

    name: str
    steps: str
    ours: tuple[int, ...]
    debians: tuple[int, ...] | None = None
    """None: the same."""
    why: str = ""
    parameters: tuple[tuple[str, str], ...] = ()
    """Beside or instead of the address 10.11.0.9/24 on eth0."""
    left: str = ""
    """Where 10.11.0.8 and 10.11.0.9 are at the end, after ours."""


ON_PEER = "address add 10.11.0.9/24 dev peer0"
ON_LO = "address add 10.11.0.9/32 dev lo"
CASES = (
    Case("a whole life", "monitor; stop; start; start; monitor; stop; stop; monitor", (7, 0, 0, 0, 0, 0, 0, 7)),
    Case("no address", "monitor; stop; start", (7, 0, 6), (6, 0, 6), "nothing can be there",
         parameters=(("ip", ""),)),
    Case("no real address", "monitor; stop; start", (7, 0, 6), parameters=(("ip", "10.0.0.256"),)),
    Case("a wrong mask", "monitor; stop; start", (7, 0, 6), parameters=(("cidr_netmask", "77"),)),
    Case("a wrong mask since", "address add 10.11.0.9/24 dev eth0; monitor; stop; monitor", (0, 0, 7), (7, 0, 7),
         "whatever mask it should have, it must not stay", parameters=(("cidr_netmask", "77"),)),
    Case("no boolean", "monitor; stop; start", (7, 0, 6), (7, 0, 0), "what can't be read is not guessed at a start",
         parameters=(("run_arping", "perhaps"),)),
    Case("no number", "monitor; stop; start", (7, 0, 6), (6, 6, 6), "a stop must not fail where nothing runs",
         parameters=(("arp_interval", "often"),)),
    Case("no such interface", "monitor; stop; start", (7, 0, 1), (7, 0, 6), "another node may have it",
         parameters=(("nic", "eth7"),)),
    Case("no interface given", "monitor; start; monitor; stop; monitor", (7, 0, 0, 0, 7), parameters=(("nic", ""),)),
    Case("another mask than it has", "address add 10.11.0.9/32 dev eth0; monitor; stop; monitor", (0, 0, 7), (7, 0, 7),
         "clients find it by its address: it must not stay"),
    Case("on another interface", f"{ON_PEER}; monitor; stop; start", (7, 0, 1), (7, 0, 0),
         "a second one would answer for the first", left="peer0"),
    Case("a real server of LVS", f"{ON_LO}; monitor; start; monitor; stop; monitor", (7, 0, 0, 0, 7), left="lo"),
    Case("the same without an interface", f"{ON_LO}; monitor; start; monitor; stop; monitor", (7, 0, 0, 0, 7),
         parameters=(("nic", ""),), left="lo"),
    Case("the mask's former name", "start; stop", (0, 0), parameters=(("cidr_netmask", ""), ("netmask", "25"))),
    Case("one address for each instance", "start; address del 10.11.0.9/24 dev eth0; monitor; stop", (0, 7, 0),
         parameters=(("ip", "10.11.0.8"), ("unique_clone_address", "true"), ("CRM_meta_clone", "1"),
                     ("CRM_meta_clone_max", "2"), ("CRM_meta_globally_unique", "true"))),
    Case("the interface is down", "start; link set eth0 down; monitor; stop", (0, 1, 0), (0, 0, 0),
         "nobody reaches it"),
    Case("no route", "monitor; start; stop", (7, 1, 0), parameters=(("ip", "192.0.2.9"), ("nic", ""))),
)  # fmt: skip


@pytest.fixture
def here(tmp_path: Path) -> Iterator[Room]:
    with room(tmp_path) as made:
        modprobe = tmp_path / "bin" / "modprobe"
        modprobe.parent.mkdir()
        modprobe.write_text("#!/bin/sh\n", encoding="utf-8")
        modprobe.chmod(0o755)
        made.run("; ".join(f"ip {command}" for command in NETWORK))
        yield made


def codes(here: Room, provider: str, steps: str, parameters: dict[str, str]) -> tuple[int, ...]:
    found = []
    path = f"{os.environ['PATH']}:{here.path}/bin"
    for step in steps.split("; "):
        if step in ACTIONS:
            more = {"OCF_RESKEY_CRM_meta_interval": "0", "OCF_RESKEY_CRM_meta_name": step, "PATH": path}
            found.append(here.agent(step, parameters, provider=provider, type="IPaddr2", **more).code)
        else:
            here.run(f"ip {step}")
    return tuple(found)


@pytest.mark.parametrize("provider", PROVIDERS)
@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_exit_codes_of_both_agents(here: Room, provider: str, case: Case) -> None:
    parameters = {"ip": "10.11.0.9", "nic": "eth0", "cidr_netmask": "24", "arp_count": "1", **dict(case.parameters)}
    seen = codes(here, provider, case.steps, {name: value for name, value in parameters.items() if value})
    if provider == "pacekeeper":
        assert seen == case.ours, case.why
        assert here.run("ip -o address | awk '/10.11.0.[89]/ {print $2}'").strip() == case.left
    else:
        assert seen == (case.debians or case.ours)


@pytest.mark.parametrize("provider", PROVIDERS)
def test_ipv6_address_with_zero_preferred_lifetime_is_deprecated(here: Room, provider: str) -> None:
    parameters = {"ip": "fd00:11::9", "nic": "eth0", "cidr_netmask": "64", "preferred_lft": "0"}
    assert codes(here, provider, "start", parameters) == (0,)
    assert "fd00:11::9/64 scope global deprecated" in here.run("ip -6 address show dev eth0")


@pytest.mark.parametrize(("given", "source"), [({}, "fd00:11::1"), ({"preferred_lft": "forever"}, "fd00:11::9")])
def test_own_connections_avoid_an_ipv6_virtual_ip_by_default(here: Room, given: dict[str, str], source: str) -> None:
    here.run("ip address add fd00:11::1/64 dev eth0 nodad")
    parameters = {"ip": "fd00:11::9", "nic": "eth0", "cidr_netmask": "64", "nodad": "true", **given}
    assert codes(here, "pacekeeper", "start", parameters) == (0,)
    assert f"src {source} " in here.run("ip -6 route get fd00:11::8")
