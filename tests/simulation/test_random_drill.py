"""`crm cluster drill --random` finds configuration mistakes and reports nothing for a correct configuration."""

import itertools
import json
import os
import pty
import re
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cib.configuration import ConfiguredResource
from cib.document import Document
from cib.operations import apply_requests
from cib.tree.xml import to_line
from crmd.incidents.operation_timings import Timed
from crmd.recorded.fencer_adapter import devices_of
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.root import LEVEL
from crmsh.shell.completion import complete_line
from heartbeat.messages import NO_QUORUM, Status
from ipc.files.node_directories import CONFIG_VARIABLE
from ipc.tool_error import Failure
from lab.drill.__main__ import answers
from lab.drill.dependencies import infer_dependencies
from manage.cib_backend import FileBackend
from manage.configuration.editing.working_copy import WorkingCopy
from manage.drill import random_drill, random_drill_output
from manage.drill.forecast_inputs import Evidence
from manage.drill.random_drill import Tally
from manage.drill.random_messages import Event, Finding, Played, Request, Unplayable
from manage.wizards.apply import apply_wizard
from manage.wizards.arguments import fill
from manage.wizards.definition import all_parameters, load, names
from stonith.power_off_times import PowerOffTimes, publish_request
from tests import manual
from tests.unit.crmsh.samples import EMPTY
from tests.unit.crmsh.shell import run

PAGE = "drill.md"
NOW = 1_800_000_000
NODES = "node n1\nnode n2\n"
DEVICE = "primitive power stonith:fence_virsh ip=192.0.2.1 username=root\n"
WEB = "primitive web ocf:pacekeeper:Dummy op monitor interval=10s\n"
HA_CF = b"bcast eth0\nnode n1 n2\nauto_failback on\ndeadtime 5\n"
ALL_KINDS = 20
"""So many seeds in a row have each kind of fault of two nodes."""


def long(seconds):
    return pytest.mark.long(seconds=seconds, watches=("lab/drill", "manage/drill", "docs/user/drill.md"))


def working_copy(text):
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    for line in filter(str.strip, text.replace("\\\n", " ").splitlines()):
        copy.enter(line.removeprefix("crm configure "))
    return copy


def cib(text):
    return to_line(working_copy(text).cib).encode()


def drilled(document, seeds=ALL_KINDS, first=0, until=lambda finding: False, **known):
    tally = Tally(first)
    for answer in itertools.islice(answers(Request(document, NOW, first, 1000, **known)), seeds + 1):
        tally.add(answer)
        if any(until(each.finding) for each in tally.found):
            break
    return tally


def kinds(tally):
    return [each.finding.kind for each in tally.found]


def slow(task, took_ms, name="db"):
    return {"operations": (Timed(name, "n1", task, NOW, took_ms),)}


@pytest.fixture(autouse=True)
def _no_node_here(tmp_path, monkeypatch):
    monkeypatch.setenv(CONFIG_VARIABLE, str(tmp_path / "etc/ha.d"))


@pytest.fixture
def file(tmp_path):
    def with_lines(text):
        path = tmp_path / "cib.xml"
        path.write_bytes(cib(text))
        return path

    return with_lines


MISTAKES = {
    "timeout": ("### A stop timeout is too short", DEVICE, "on a busy node:", slow("stop", 42_000)),
    "restart": ("### A rejoining node causes a restart", DEVICE, "instances on all nodes:", {}),
}
MENDED = {
    "timeout": ("timeout=60s", "timeout=130s"),
    "restart": ("clone webs web", "clone webs web meta interleave=true"),
}


def mistake(kind):
    heading, besides, _, known = MISTAKES[kind]
    return NODES + besides + manual.block(PAGE, heading).text, known


@long(5)
@pytest.mark.parametrize("kind", MISTAKES)
def test_the_manuals_examples_pass_verify_and_give_the_documented_findings(kind, file):
    text, known = mistake(kind)
    said = run(file(text), "configure verify")
    assert [line for line in said.err.splitlines() if "there is no agent" not in line] == []
    tally = drilled(cib(text), first=5, until=lambda finding: True, **known)
    assert kinds(tally) == [kind]
    shown = manual.block(PAGE, MISTAKES[kind][2]).text.splitlines()
    assert shown[0].replace("n2", "n1") == next(random_drill_output.report(tally)).replace("n2", "n1")
    assert shown[1].strip() == f"advice: {tally.found[0].finding.mends[0]}"
    assert kinds(drilled(cib(text.replace(*MENDED[kind])), tally.seeds + 2, first=5, **known)) == []


def with_measured_devices(text, took_ms):
    document = Document.from_bytes(cib(text))
    (device,) = devices_of(document, concurrent=True).devices
    record = PowerOffTimes().with_measurement(device, took_ms, 0)
    apply_requests(document, [publish_request(name, record) for name in ("n1", "n2")])
    return document.to_bytes()


@long(6)
@pytest.mark.parametrize(("took_ms", "expected"), [(25_000, []), (100_000, ["timeout"])])
def test_a_pair_is_simulated_with_its_measured_devices(took_ms, expected):
    assert kinds(drilled(with_measured_devices(NODES + DEVICE + WEB, took_ms), until=lambda _: True)) == expected


def test_the_wait_for_the_lease_is_not_mistaken_for_a_slow_device():
    fencing = SimpleNamespace(target="n1", has_fenced=True, device="power", asked=NOW, when=NOW + 35)

    def times(votes):
        status = Status("n2", 1, 1, "", None, replace(NO_QUORUM, expected=votes), (), ())
        return random_drill.fencing_times(Evidence(fencings=(fencing,), messaging=status))

    assert (times(2), times(3)) == ({}, {"n1": 35_000})


@long(4)
def test_the_seed_of_a_finding_reproduces_it_in_the_shell(file):
    path = file(mistake("restart")[0])
    first = run(path, "cluster drill --random 0.15 --seed 5 --json")
    (found,) = json.loads(first.out)["found"]
    again = run(path, f"cluster drill --seed={found['seed']}")
    assert first.failed
    assert again.failed
    assert f"1. {found['finding']['text']}" in again.out
    assert all(f"{each['at_ms'] / 1000:.1f} s" in again.out for each in found["finding"]["chain"])
    assert again.cib == cib(mistake("restart")[0]).decode()


@long(2)
def test_the_shell_reads_ha_cf_and_passes_a_correct_cluster(file, tmp_path):
    (config := tmp_path / "etc/ha.d").mkdir(parents=True)
    (config / "ha.cf").write_bytes(ARBITER)
    ran = run(file(NODES + DEVICE + WEB), "cluster drill --random 0.01")
    assert not ran.failed
    assert ran.out.startswith("No problems found in ")
    assert "ha.cf: deadtime 5 s, initdead 10 s, stop-grace 5 s, arbiter" in ran.out


@long(5)
def test_a_terminal_shows_progress_and_ctrl_c_prints_a_summary(file):
    ours, theirs = pty.openpty()
    command = [Path(sys.executable).with_name("crm"), "cluster", "drill", "--random", "100", "--seed", "1"]
    environment = os.environ | {"CIB_file": str(file(NODES + DEVICE + WEB))}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=theirs, text=True) as drill:
        os.close(theirs)
        with open(ours, "rb", buffering=0) as terminal:
            shown = b""
            while shown.count(b"0 %: 0 found") < 2:  # the second one follows the first seed
                shown += terminal.read(100)
            (simulator,) = Path(f"/proc/{drill.pid}/task/{drill.pid}/children").read_text().split()
            drill.send_signal(signal.SIGINT)
            out, _ = drill.communicate()
    assert (drill.returncode, Path("/proc", simulator).exists()) == (1, False)
    assert re.match(r"No problems found in .* faults?, seeds? 1", out)


@pytest.mark.parametrize(
    "words",
    ["--random", "--random 0", "--random nan", "--random 1e3", "--random 10001", "--seed -1", "--seed 1 n1",
     "--random 1 --random 2", "--random 1 --pairs"],
)  # fmt: skip
def test_invalid_arguments_are_rejected(file, words):
    ran = run(file(""), f"cluster drill {words}")
    assert (ran.failed, ran.out) == (True, "")
    assert re.search("expected|usage: drill", ran.err)


@pytest.mark.parametrize(
    ("text", "known", "why"),
    [(WEB, {}, "has no nodes"), (NODES + DEVICE, {}, "has no resources"),
     (NODES + WEB, {"ha_cf": HA_CF + b"keepalive 9\n"}, "ha.cf has errors")],
)  # fmt: skip
def test_a_cluster_that_cannot_be_simulated_is_reported(text, known, why):
    (answer,) = answers(Request(cib(text), NOW, 0, **known))
    assert isinstance(answer, Unplayable)
    assert why in answer.text


@pytest.mark.parametrize(
    ("line", "words"),
    [("--ra", ["--random"]), ("--random ", []), ("--random 8 ", ["--json", "--seed"])],
)
def test_options_are_tab_completed(file, line, words):
    session = ShellSession(FileBackend(str(file(NODES))), path=[LEVEL])
    assert sorted(each.text for each in complete_line(session, f"cluster drill {line}")) == words


def test_a_simulator_crash_is_reported_as_a_failure(monkeypatch):
    monkeypatch.setattr(random_drill, "PROGRAM", "lab.nothing")
    with pytest.raises(Failure, match=r"the simulator failed: .*lab\.nothing"):
        list(random_drill.run_simulator(Request(b"x" * 1_000_000, NOW, 0)))


def test_similar_findings_are_reported_once_with_the_simplest_seed():
    def played(seed, subject, faults):
        chain = (Event(0, "a fault", is_fault=True),) * faults
        return Played(seed, 60_000, ("cut",), (Finding("twice", "no fencing", subject, subject, (), chain),), {})

    tally = Tally(1)
    for each in (played(1, "db", 2), played(2, "web", 1), played(3, "db", 1)):
        tally.add(each)
    assert list(random_drill_output.report(tally))[:3] == [
        "1. web",
        "    also affected: db",
        "    found in 3 of 3 random runs; to reproduce, run: crm cluster drill --seed 2",
    ]


@pytest.mark.parametrize(
    ("user", "base", "is_needed"),
    [
        (("pgsql", {"pgdata": "/srv/db/15"}), ("Filesystem", {"directory": "/srv/db/"}), True),
        (("pgsql", {"pgdata": "/srv/db2"}), ("Filesystem", {"directory": "/srv/db"}), False),
        (("Filesystem", {"directory": "/srv"}), ("Filesystem", {"directory": "/srv"}), False),
        (("Filesystem", {"device": "/dev/drbd/by-res/r0/0"}), ("drbd", {"drbd_resource": "r0"}), True),
        (("Filesystem", {"device": "/dev/drbd/by-res/r01"}), ("drbd", {"drbd_resource": "r0"}), False),
        (("Filesystem", {"device": "/dev/mapper/a--b-lv"}), ("LVM-activate", {"vgname": "a-b"}), True),
        (("Filesystem", {"device": "/dev/mapper/a--b-lv"}), ("LVM-activate", {"vgname": "a"}), False),
        (("Filesystem", {"device": "/dev/a/x"}), ("LVM-activate", {"vgname": "a", "lvname": "y"}), False),
    ],
)
def test_dependencies_are_inferred_from_parameters(user, base, is_needed):
    both = [ConfiguredResource(name, "ocf", "heartbeat", *each, {}, "") for name, each in (("u", user), ("b", base))]
    assert [(each.user, each.base) for each in infer_dependencies(both)] == [("u", "b")] * is_needed


FILES = (
    "primitive fs ocf:heartbeat:Filesystem device=/dev/sdb directory=/srv fstype=xfs op monitor interval=10s\n"
    "primitive db ocf:heartbeat:pgsql pgdata=/srv/db op monitor interval=10s\n"
)
NO_FENCING = "property stonith-enabled=false\n"
RING = "".join(f"node {{\nname: n{each}\nnodeid: {each}\n}}\n" for each in (1, 2))
ARBITER = HA_CF + b"arbiter third 192.0.2.7\n"


def on_corosync(quorum):
    conf = f"nodelist {{\n{RING}}}\nquorum {{\nprovider: corosync_votequorum\n{quorum}}}\n"
    return {"ha_cf": b"engine corosync\n", "corosync_conf": conf}


@long(6)
@pytest.mark.parametrize(
    ("text", "known", "kind", "words"),
    [
        (WEB + NO_FENCING, {}, "twice", "fencing is disabled"),
        (WEB + NO_FENCING, {"ha_cf": ARBITER + b"stop-grace 5\n", **slow("stop", 9000, "web")}, "twice", "stop-grace"),
        (DEVICE + WEB + "rsc_defaults requires=quorum", {}, "twice", "requires=quorum"),
        (DEVICE + WEB.replace("\n", " op stop on-fail=ignore"), {}, "twice", "its stop failed"),
        (DEVICE + WEB + "location pin web -inf: n2", {}, "down", "pin forbids n2"),
        (DEVICE.replace("\n", " pcmk_host_list=n2\n") + WEB + "location at web 9: n1", {}, "down", "n1 cannot be"),
        (DEVICE + WEB + "location at web 9: n1", on_corosync(""), "down", "quorum"),
        (DEVICE + "primitive web ocf:pacekeeper:Dummy meta default-monitor=false", {}, "unnoticed", "no monitor"),
        (DEVICE + FILES + "colocation with inf: db fs", {}, "order", "before fs is started"),
        (DEVICE + FILES + "group g db fs", {}, "order", "before fs is started"),
        (DEVICE + WEB, on_corosync("two_node: 1\nwait_for_all: 0\n"), "restless", "is fenced repeatedly"),
        ("node n3\n" + DEVICE + WEB + "property no-quorum-policy=ignore", {}, "both fenced", "fence each other"),
        (DEVICE + WEB, {"fencings_ms": {"n1": 100_000, "n2": 100_000}}, "timeout", "the fencing of"),
    ],
)  # fmt: skip
def test_mistakes_are_found_with_their_cause(text, known, kind, words):
    def is_it(finding):
        return finding.kind == kind and words in finding.text

    found = [each.finding for each in drilled(cib(NODES + text), 2 * ALL_KINDS, 5, is_it, **known).found]
    assert any(map(is_it, found)), [each.text for each in found]
    assert "defect" not in [each.kind for each in found]


@long(6)
@pytest.mark.parametrize(
    ("text", "known"),
    [
        (DEVICE + FILES + "group g fs db\nrsc_defaults migration-threshold=1", slow("stop", 9000)),
        (DEVICE + WEB + "location home web 100: n1", {"ha_cf": HA_CF + b"ping 192.0.2.1\nwatchdog /dev/watchdog\n"}),
        (DEVICE + WEB, on_corosync("two_node: 1\n")),
        (DEVICE + WEB, on_corosync("device {\nmodel: net\n}\n")),
        ("node n3\n" + WEB + "property stonith-watchdog-timeout=10", {}),
        (DEVICE + WEB + "primitive far ocf:pacemaker:remote op monitor interval=30s", {}),
    ],
)
def test_correct_clusters_have_no_findings(text, known):
    tally = drilled(cib(NODES + text), **known)
    assert (tally.found, tally.absent) == ([], {})
    assert tally.faults.total() > 3 * ALL_KINDS


@long(2)
def test_features_that_are_not_simulated_are_listed():
    text = (
        "primitive idle ocf:pacekeeper:Dummy\nrsc_ticket there site: idle\n"
        "location fit web rule -inf: state ne good and defined state\nproperty maintenance-mode=true"
    )
    said = "\n".join(random_drill_output.report(drilled(cib(NODES + DEVICE + WEB + text), 1, first=2)))
    for words in (
        "maintenance",
        "the tickets site",
        "node attributes state",
        "idle (down before the first fault): ticket",
    ):
        assert words in said.partition("not simulated: ")[2]


@long(6)
@pytest.mark.parametrize("name", names())
def test_wizard_configurations_have_no_findings(name):
    wizard = load(name)
    services = [each.example for each in wizard.parameters if each.kind == "service"]
    has_device = name == "sbd" or name.endswith("-fencing")
    copy = working_copy(NODES + DEVICE * (not has_device) + "".join(WEB.replace("web", e) for e in ("any", *services)))
    apply_wizard(copy, fill(wizard, {slot.name: slot.parameter.example for slot in all_parameters(wizard)}))
    tally = drilled(to_line(copy.cib).encode(), 10, first=4)
    assert (tally.found, tally.absent) == ([], {})


@long(8)
@pytest.mark.parametrize(
    ("page", "words"),
    [
        ("databases.md", "primitive cache "), ("databases.md", "primitive hana "),
        ("bundles.md", "primitive cache "), ("cluster-filesystems.md", "primitive dlm "),
    ],
)  # fmt: skip
def test_the_manuals_configurations_have_no_findings(page, words):
    text = next(each.text for each in manual.blocks(page) if words in each.text)
    tally = drilled(cib(f"node node1\nnode node2\n{DEVICE}{text}"))
    assert (tally.found, tally.absent) == ([], {})
