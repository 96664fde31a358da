"""The configurations and fault sequences on which keepalived and its import are compared.

Each configuration has many independent instances, so that one fault tests them all. No two nodes can reach the same
priority, because ties are a documented difference.
"""

import random
from typing import NamedTuple

NODES = ("n1", "n2")
TELL, SERVE = "/usr/local/bin/tell", "/usr/local/bin/serve"
NOTIFY = f"notify {TELL}"
FAULTS = {
    "check": ("touch /run/broken", "rm /run/broken"),
    "file": ("echo 3 >/run/new; mv /run/new /run/load", "echo 0 >/run/new; mv /run/new /run/load"),
    "link": ("ip link set dev lan down", "ip link set dev lan up"),
    "tracked link": ("ip link set dev cable down", "ip link set dev cable up"),
    "address": ("ip address delete {own} dev lan", "ip address add {own} dev lan"),
    "all addresses": ("ip -4 address flush dev lan", "ip address add {own} dev lan"),
}
"""The commands that cause and repair each fault."""
OUTAGES = ("power", "service", "cables")
"""The faults that remove a node from the cluster."""


class Scenario(NamedTuple):
    text: str
    faults: tuple[str, ...]


class Step(NamedTuple):
    node: str
    fault: str
    begins: bool


def instance(number: int, name: str, *lines: str, priority: int = 150) -> str:
    body = ["interface lan", f"virtual_router_id {number}", f"@n1 priority {priority}", "@n2 priority 100", *lines]
    return block(f"vrrp_instance {name}", *body, block("virtual_ipaddress", f"10.5.0.{100 + number}"))


def block(head: str, *lines: str) -> str:
    return "\n".join([f"{head} {{", *lines, "}\n"])


def tracks(options: str = "") -> str:
    return block("track_script", f"check {options}")


# The check also starts a daemon, as the checks that restart their service do.
CHECK = block("vrrp_script check", f"script {SERVE} ignored", "interval 1", "timeout 60")
_EACH_STATE = [
    f"notify_{state} \"{TELL} 'a b' db {state.upper()} 0\" nobody" for state in ("master", "backup", "fault", "stop")
]
_FILE = block("track_file maintenance", "file /run/load")
_UPLINK = block("track_interface", "uplink weight -60")
_AH = block("authentication", "auth_type AH", "auth_pass secret")

SCENARIOS = {
    "network": Scenario(
        CHECK
        + _FILE
        + instance(1, "db", "nopreempt", tracks(), NOTIFY, *_EACH_STATE)
        + block("vrrp_sync_group gateway", block("group", "outer", "inner"), NOTIFY)
        + instance(2, "outer", "use_vmac", tracks("weight -60"), _UPLINK, block("track_file", "maintenance"), NOTIFY)
        + instance(
            3,
            "inner",
            _UPLINK,
            block("virtual_routes", "10.10.0.0/16 via 10.5.0.9 dev lan table 7"),
            block("virtual_rules", "from 10.5.0.103 table 7"),
        ),
        (*FAULTS, *OUTAGES),
    ),
    "elections": Scenario(
        CHECK
        + _FILE
        + block("vrrp_script check", "script /bin/false")
        + block("vrrp_script unused", "script /bin/false")
        + instance(1, "db", "nopreempt", tracks(), NOTIFY, f'notify_master "{SERVE} notified"')
        + instance(2, "bonus", block("track_script", "check weight 60", "check weight 1"), NOTIFY, "notify /bin/true")
        + instance(3, "penalty", tracks("weight -60"), block("track_interface", "lan weight -90"), NOTIFY)
        + instance(4, "sticky", "state master", "nopreempt", tracks("weight -60"))
        + instance(5, "initial", "@n1 state MASTER", "nopreempt", tracks(), block("virtual_ipaddress", "10.5.0.105"))
        + instance(6, "strict", "@n1 state MASTER", "nopreempt", "strict_mode", tracks())
        + instance(7, "undelayed", "preempt_delay 900", "strict_mode", tracks())
        + instance(8, "ah", "@n1 state MASTER", "nopreempt", _AH, tracks())
        + instance(9, "owner", tracks("weight -200"), priority=255)
        + instance(10, "loaded", block("track_file", "maintenance weight -20"), NOTIFY)
        + instance(11, "drained", block("track_file", "maintenance weight 0"), NOTIFY)
        + instance(12, "reversed", tracks("weight 60 reverse"), block("track_interface", "uplink weight -70")),
        ("check", "file", "tracked link", "power"),
    ),
}


def sequence(scenario: Scenario, seed: int) -> list[Step]:
    """Return steps in which each fault begins and ends once on each node. Faults overlap, except two outages."""
    chance, steps = random.Random(seed), []
    for faults in zip(*(chance.sample(scenario.faults, len(scenario.faults)) for _ in NODES), strict=True):
        pair = chance.sample(list(zip(NODES, faults, strict=True)), 2)
        if set(faults) <= set(OUTAGES):
            steps += [Step(*each, begins) for each in pair for begins in (True, False)]
        else:
            steps += [Step(*each, begins) for begins in (True, False) for each in chance.sample(pair, 2)]
    return steps
