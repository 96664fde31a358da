"""Test a cluster of a released node and a current node, as during a rolling upgrade.

The nodes are named `old` and `new`, so that every message identifies the version.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from xml.etree import ElementTree

import pytest

from cib.document import Document
from crmsh.tools.legacy_node_state import convert_timestamps
from lab.namespaces.lab import Lab, available, boottime
from tests.drivers.testbed.journal import double_starts, read
from tests.drivers.testbed.recovery_checks import ALARMS
from tests.lab.conftest import KEYS, RESOURCES, cib, ha_cf

pytestmark = pytest.mark.lab

OLD, NEW = NAMES = ("old", "new")


class Mixed:
    """The two nodes, asked by the commands of their own versions."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.story: list[str] = []

    def sees(self, node: str) -> tuple[str, set[str], dict[str, str]]:
        """The DC, the nodes that are online and where resources run, as a node tells it."""
        said = self.lab[node].run(["crm_mon", "-1", "--output-as=xml"], check=False)
        if said.returncode:
            return "", set(), {}
        root = ElementTree.fromstring(said.stdout)
        dc = root.find("summary/current_dc")
        online = {str(one.get("name")) for one in root.findall("nodes/node") if one.get("online") == "true"}
        active = {
            str(one.get("id")): ",".join(str(where.get("name")) for where in one.findall("node"))
            for one in root.iter("resource")
            if one.get("role") == "Started" and one.get("failed") == "false"
        }
        return (str(dc.get("name")) if dc is not None and dc.get("present") == "true" else ""), online, active

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        self.story.append(f"{boottime():.1f} {what}")
        self.lab.wait_for(what, condition)

    def wait_for(self, what: str, *, dc: str, online: tuple[str, ...] = NAMES, three: str = "") -> None:
        """Every node that is online says the same: who is DC, and that everything runs (`three` at a given place)."""

        def is_so(node: str) -> bool:
            told_dc, told_online, active = self.sees(node)
            running = all(active.get(name) in online for name in RESOURCES)
            placed = not three or active.get("three") == three
            return told_dc == dc and told_online == set(online) and running and placed

        self.wait(what, lambda: all(is_so(node) for node in online))

    def run(self, node: str, command: str, *, check: bool = True) -> str:
        """One command on a node; it has to work, unless told otherwise."""
        self.story.append(f"{boottime():.1f} {node}: {command}")
        return self.lab[node].run(command.split(), check=check).stdout

    def replica(self, node: str) -> bytes:
        """Its CIB, in the words of today's cibadmin."""
        document = Document.from_bytes(self.run(node, "cibadmin -Q").encode(), node)
        convert_timestamps(document.root)
        return document.to_compact_bytes()

    def start(self, node: str) -> None:
        if not self.lab[node].is_on:
            self.lab[node].boot()
        self.run(node, "heartbeat start")

    def change_on_each(self, number: int) -> None:
        """What is configured on one side is there on the other."""
        for node, other in (NAMES, NAMES[::-1]):
            option = f"said-on-{node}-{number}"
            self.run(node, f"crm_attribute -t crm_config -n {option} -v yes")
            self.wait(f"{other} has what {node} configured", lambda: option in self.run(other, "cibadmin -Q"))  # noqa: B023

    def move_here(self, node: str, *, dc: str) -> None:
        """A node asks for a resource of its own."""
        self.run(node, f"crm resource move three {node}")
        self.wait_for(f"three moves to {node}", dc=dc, three=node)


@contextmanager
def told(mixed: Mixed) -> Iterator[None]:
    """A failure tells what was done, and what both sides say of it."""
    try:
        yield
    except Exception as error:
        text = ["one side does not get on with the other:", *mixed.story[-20:], str(error)]
        for name, node in mixed.lab.nodes.items():
            log = node.file("/var/log/ha-log")
            text += [f"--- log of {name}", log.read_text(errors="replace")[-4000:] if log.exists() else "(none)"]
        raise AssertionError("\n".join(text)) from error


@pytest.fixture
def mixed(released_commands: Path) -> Iterator[Mixed]:
    """Both nodes are on, and nothing is started."""
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(NAMES) as lab:
        lab[OLD].commands = released_commands
        lab.write_cluster_files(ha_cf(list(NAMES), initdead=2), KEYS)
        lab.write_cib(cib(lab, fencing=True, first=OLD))
        lab.boot()
        cluster = Mixed(lab)
        with told(cluster):
            yield cluster


def fenced(mixed: Mixed, node: str) -> bool:
    return node in [name for *_, name in mixed.lab.fencings]


def test_released_and_current_nodes_form_one_cluster(mixed: Mixed) -> None:
    with told(mixed):
        mixed.start(OLD)
        mixed.wait_for("the released node runs everything alone", dc=OLD, online=(OLD,))
        mixed.start(NEW)
        mixed.wait_for("today's node joins a released DC", dc=OLD)
        mixed.change_on_each(1)
        mixed.move_here(NEW, dc=OLD)

        mixed.lab.power_cut(OLD)
        mixed.wait_for("today's node takes over from a released DC", dc=NEW, online=(NEW,))
        assert fenced(mixed, OLD)
        mixed.start(OLD)
        mixed.wait_for("the released node joins a DC of today", dc=NEW)
        mixed.change_on_each(2)
        mixed.move_here(OLD, dc=NEW)

        # Nobody fences himself, and the DC that was asked can't answer any more.
        mixed.run(OLD, f"stonith_admin --reboot {NEW}", check=False)
        mixed.wait_for("the released node has a DC of today fenced, and takes over", dc=OLD, online=(OLD,))
        assert fenced(mixed, NEW)
        mixed.start(NEW)
        mixed.wait_for("today's node comes back", dc=OLD)

        for node, other in (NAMES, NAMES[::-1]):
            mixed.run(node, "heartbeat stop")
            mixed.wait_for(f"{node} left in good order", dc=other, online=(other,))
            mixed.start(node)
            mixed.wait_for(f"{node} is back", dc=other)
        mixed.wait("replicas are equal", lambda: mixed.replica(OLD) == mixed.replica(NEW))
        assert double_starts(read(mixed.lab.journal)) == []
        alarms = [
            f"{name}: {line}"
            for name, node in mixed.lab.nodes.items()
            for line in node.file("/var/log/ha-log").read_text(errors="replace").splitlines()
            if ALARMS.search(line)
        ]
        assert alarms == []


@pytest.mark.long(seconds=60, watches=("crmd/member/election.py", "heartbeat/views/"))
def test_election_works_with_a_released_collector_and_voter(released_commands: Path) -> None:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    names = ("a-old", "b", "c", "d", "e", "f", "g-old")
    with Lab.create(names) as lab:
        lab["a-old"].commands = lab["g-old"].commands = released_commands
        slower = ha_cf(list(names), initdead=120).replace("deadtime 1\n", "deadtime 4\n").replace("500ms", "2")
        lab.write_cluster_files(slower, KEYS)
        lab.write_cib(cib(lab, fencing=True, first="a-old"))
        lab.boot()
        mixed = Mixed(lab)

        def agree(online: tuple[str, ...]) -> bool:
            (dc, seen, active), *others = (mixed.sees(name) for name in online)
            is_whole = bool(dc) and seen == set(online) and all(active.get(name) in online for name in RESOURCES)
            return is_whole and all(other == (dc, seen, active) for other in others)

        with told(mixed):
            lab.start(list(names))
            mixed.wait("all have one DC, where a released node is the first of the view", lambda: agree(names))
            lab.power_cut("a-old")
            mixed.wait("six have one DC, and the collector is of today", lambda: agree(names[1:]))
            assert double_starts(read(lab.journal)) == []
            assert [name for *_, name in lab.fencings] == ["a-old"]


@pytest.mark.long(seconds=20, watches=("manage/fencing/devices/fence_registration.py", "crmsh/tools/stonith_admin.py"))
def test_a_released_dc_fences_with_a_registered_device_and_level(mixed: Mixed) -> None:
    mixed.start(OLD)
    mixed.wait_for("the released node runs everything alone", dc=OLD, online=(OLD,))
    mixed.start(NEW)
    mixed.wait_for("today's node joins a released DC", dc=OLD)
    register = ["stonith_admin", "--register=spare", "-a", "fence_lab", "-o", f"pcmk_host_list={NEW}", "-e", "socket"]
    mixed.lab[NEW].run(register, env={"OCF_RESKEY_socket": f"{mixed.lab.directory}/power"})
    mixed.run(NEW, f"stonith_admin --register-level {NEW} --index 1 --device spare")
    mixed.run(NEW, f"stonith_admin --fence {NEW} --delay -1", check=False)  # The tool ends with its node.
    mixed.wait_for("the released DC takes over", dc=OLD, online=(OLD,))
    assert fenced(mixed, NEW)
    assert "device=spare" in mixed.lab[OLD].file("/var/log/ha-log").read_text()


@pytest.mark.long(seconds=20, watches=("crmd/member/lost_peer.py",))
def test_a_change_during_the_loss_of_a_released_dc_waits_for_its_fencing_and_lasts(mixed: Mixed) -> None:
    mixed.start(OLD)
    mixed.wait_for("the released node runs everything alone", dc=OLD, online=(OLD,))
    mixed.start(NEW)
    mixed.wait_for("today's node joins a released DC", dc=OLD)
    mixed.lab.power_cut(OLD)
    mixed.run(NEW, "crm_attribute -t crm_config -n said-alone -v yes")
    assert fenced(mixed, OLD)
    mixed.start(OLD)
    mixed.wait_for("the released node joins again", dc=NEW)
    assert "said-alone" in mixed.run(OLD, "cibadmin -Q")
