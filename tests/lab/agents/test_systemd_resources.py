"""Test systemd units as cluster resources under a real systemd."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")]

DROP_IN = "/run/systemd/system/{}.d/50-pacemaker.conf"
LOGGED = """\
[Service]
ExecStartPre=/bin/sh -c 'echo {0} start >>/lab/journal'
ExecStart=/bin/sleep infinity
ExecStopPost=/bin/sh -c 'echo {0} stop-$(systemctl is-active heartbeat) >>/lab/journal'
Restart=always
RestartSec=0
"""
UNITS = {
    **{f"{name}.service": LOGGED.format(name) for name in ("base", "web", "worker@")},
    "once.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n",
    "again.service": "[Service]\nType=oneshot\nExecStart=/bin/true\n",
    "tick.timer": "[Timer]\nOnCalendar=yearly\nUnit=again.service\n",
    "nightly.timer": "[Timer]\nOnCalendar=yearly\nPersistent=true\n",
    "nightly.service": "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'trap \"\" TERM; sleep infinity'\n",
    "wake.timer": "[Timer]\nOnCalendar=yearly\nUnit=base.service\n",
    "late.service": "[Service]\nExecStart=/bin/sh -c 'sleep 1; touch /run/late/up; exec sleep infinity'\n"
    "RuntimeDirectory=late\n",
    "door.socket": "[Socket]\nListenStream=/run/door\nService=again.service\n",
    "fails.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
    "ExecStart=/bin/sh -c 'echo Invalid command Lisssten; sleep 0.2; exit 3'\n",
    "slow.service": "[Service]\nType=notify\nExecStart=/bin/sleep infinity\n",
    "hidden.service": "",
    "hollow.service": "[Unit]\nWants=hollow@-.service\n"
    "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n",
    "hollow@-.service": "",
    "multi-user.target.d/hollow.conf": "[Unit]\nWants=hollow@-.service\n",
    **dict.fromkeys(
        ("pool.service", "cron.service", "logins.service"),
        "[Service]\nKillMode=process\nExecStart=/bin/sh -c 'sleep infinity & exec sleep infinity'\n",
    ),
    "frozen.service": "[Service]\nSendSIGKILL=no\nTimeoutStopSec=1h\nRuntimeDirectory=frozen\n"
    "ExecStart=/bin/sh -c 'trap \"\" TERM; touch /run/frozen/up; exec sleep infinity'\n",
    **dict.fromkeys(("shop.target", "blog.target"), "[Unit]\nWants=cache.service time-sync.target\n"),
    "held.service": "[Service]\nExecStart=/bin/sleep infinity\n",
    "sysinit.target.d/held.conf": "[Unit]\nBefore=held.service\n",  # The reference keeps the stopped unit loaded.
    "cache.service": "[Service]\nExecStart=/bin/sleep infinity\n",
    "orders.service": "[Unit]\nWants=cache.service\n[Service]\nExecStart=/bin/sleep infinity\n",
    "upheld.target": "[Unit]\nUpholds=unclean.service\n",
    "unclean.service": "[Service]\nExecStart=/bin/sh -c 'trap \"exit 143\" TERM; sleep infinity & wait'\n",
}
GROUP = """\
property stonith-enabled=false
primitive base systemd:base op monitor interval=1s timeout=20s
primitive web service:web op monitor interval=1s timeout=20s
group site base web
"""
RUNNING = {"base": "base", "web": "web", "once": "once", "tick": "tick.timer", "door": "door.socket", "w7": "worker@7"}
BROKEN = {
    "missing": "there is no unit missing.service on this node",
    "hidden": "the unit is masked",
    "hollow": "hollow.service: Unit hollow@-.service is masked",
    "fails": "the unit has failed (exit-code 3); its journal: Invalid command Lisssten",
    "again": "For a oneshot service, set RemainAfterExit=yes",
    "slow": "slow.service: start timed out",
}


def boot(directory: Path, configuration: str) -> Machine:
    machine = Machine(directory, UNITS)
    try:
        machine.boot()
        machine.configure(configuration)
        wait_for("the group runs", lambda: is_active(machine, "web"))
    except BaseException:
        machine.close()
        raise
    return machine


def is_active(machine: Machine, unit: str) -> bool:
    return machine.run("systemctl", "is-active", unit).stdout == "active\n"


def status(machine: Machine) -> str:
    return machine.run("crm_mon", "-1", "--inactive").stdout


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    others = "".join(
        f"primitive {name} systemd:{unit}\n" for name, unit in RUNNING.items() if name not in ("base", "web")
    )
    machine = boot(tmp_path_factory.mktemp("units"), GROUP + others)
    try:
        yield machine
    finally:
        machine.close()


def test_units_of_every_kind_run(machine: Machine) -> None:
    for name, unit in RUNNING.items():
        wait_for(f"{unit} runs", lambda unit=unit: is_active(machine, unit))
        wait_for(f"{name} is shown", lambda name=name: bool(re.search(rf"\b{name}\s.*Started node1", status(machine))))
    assert "Failed" not in status(machine)


def test_journal_entries_of_the_daemons_name_the_node(machine: Machine) -> None:
    def journal_has(process: str) -> bool:
        return bool(re.search(rf" {process}\[\d+\]: .*on=node1\]", machine.run("journalctl", "-u", "heartbeat").stdout))

    wait_for("both have logged", lambda: journal_has("heartbeat") and journal_has("crmd"))


def test_failed_unit_is_restarted_by_the_cluster_and_not_by_systemd(machine: Machine) -> None:
    for _ in range(2):
        begun = machine.journal().count("web start")
        machine.run("systemctl", "kill", "--signal=KILL", "web")
        wait_for(
            "it runs again", lambda n=begun: machine.journal().count("web start") > n and is_active(machine, "web")
        )
        asked = machine.run("systemctl", "show", "web", "-p", "NRestarts", "-p", "Restart").stdout
        assert sorted(asked.split()) == ["NRestarts=0", "Restart=no"]
    wait_for("the failure is told", lambda: "the unit has failed (signal 9)" in status(machine))
    machine.run("crm", "resource", "cleanup", "web")


def test_stopping_a_unit_removes_its_drop_in(machine: Machine) -> None:
    file = DROP_IN.format("once.service")
    assert machine.run("test", "-e", file).returncode == 0
    machine.run("crm", "-w", "resource", "stop", "once")
    try:
        assert not is_active(machine, "once")
        assert machine.run("test", "-e", file).returncode == 1
        assert machine.run("systemctl", "show", "once", "-p", "NeedDaemonReload", "--value").stdout == "no\n"
    finally:
        machine.run("crm", "-w", "resource", "start", "once")


def test_a_timer_takes_its_job_along_and_repeats_no_runs(machine: Machine) -> None:
    def job() -> str:
        return machine.run("systemctl", "is-active", "nightly").stdout.strip()

    machine.run("mkdir", "-p", "/var/lib/systemd/timers")
    machine.run("touch", "-d", "2 years ago", "/var/lib/systemd/timers/stamp-nightly.timer")
    machine.configure("primitive nightly systemd:nightly.timer op stop timeout=6s\nprimitive wake systemd:wake.timer\n")
    wait_for("the timers run", lambda: is_active(machine, "nightly.timer") and is_active(machine, "wake.timer"))
    machine.run("systemctl", "start", "--no-block", "nightly")
    wait_for("the job runs", lambda: job() == "activating")
    assert machine.run("systemctl", "show", "nightly.timer", "-p", "LastTriggerUSec", "--value").stdout.strip() == ""
    before = machine.journal()
    assert machine.run("crm", "-w", "resource", "stop", "nightly", "wake").returncode == 0
    assert job() == "inactive"
    assert machine.journal() == before


def test_a_check_delays_the_start_and_restarts_a_unit_that_stays_broken(machine: Machine) -> None:
    def main_pid() -> str:
        return machine.run("systemctl", "show", "late", "-p", "MainPID", "--value").stdout.strip()

    check = "sh -c 'echo >>/run/late/checks; test -e /run/late/up'"
    line = f'primitive late systemd:late params check_command="{check}" check_timeout=4 op monitor interval=1s\n'
    assert machine.run("crm", "-w", "configure", "load", "update", "-", stdin=line).returncode == 0
    first = main_pid()
    briefly = "cd /run/late; rm up checks; until [ -e checks ]; do sleep 0.1; done; sleep 0.3; touch up"
    assert machine.run("sh", "-ec", briefly).returncode == 0
    wait_for("a later monitor has run", lambda: len(machine.run("cat", "/run/late/checks").stdout) > 3)
    assert (main_pid(), "Failed" in status(machine)) == (first, False)
    machine.run("rm", "/run/late/up")
    wait_for("the unit is restarted", lambda: main_pid() not in (first, "0"))
    assert "its check fails: sh: exit code 1" in status(machine)
    machine.run("sh", "-c", "crm -w resource stop late; crm resource cleanup late")


def sh(machine: Machine, line: str) -> str:
    done = machine.run("sh", "-ec", line)
    assert done.returncode == 0, f"{line}: {done.stdout}{done.stderr}"
    return done.stdout


def pids(machine: Machine, unit: str) -> list[str]:
    return machine.run("cat", f"/sys/fs/cgroup/system.slice/{unit}.service/cgroup.procs").stdout.split()


def test_only_exempt_units_keep_their_processes(machine: Machine) -> None:
    names = ("pool", "cron", "logins")
    sh(machine, "systemctl start pool; systemctl stop pool")
    (orphan,) = pids(machine, "pool")
    machine.configure("".join(f"primitive {name} systemd:{name}\n" for name in names))
    wait_for("the probe finds the orphan", lambda: "but processes remain in pool.service" in status(machine))
    sh(machine, "crm_resource --wait; crm -w resource cleanup pool")
    assert orphan not in pids(machine, "pool")
    warnings = re.findall(r"a stop of (\w+) would end all", machine.run("crm", "cluster", "upgrade-check").stdout)
    assert sorted(warnings) == ["logins", "pool"]
    sh(machine, "crm -w resource param logins set keep_processes true; crm -w resource stop pool cron logins")
    sh(machine, "crm -w resource refresh")
    assert [len(pids(machine, name)) for name in names] == [0, 1, 2]
    assert "Failed" not in status(machine)


def test_a_frozen_server_is_killed_long_before_its_stop_timeout(machine: Machine) -> None:
    check = "check_command='test -e /run/frozen/up' check_timeout=2"
    machine.configure(f"primitive frozen systemd:frozen {check} op monitor interval=1s\n")
    sh(machine, "crm_resource --wait")
    (first,) = pids(machine, "frozen")
    sh(machine, "rm /run/frozen/up")
    wait_for("it is restarted", lambda: first not in pids(machine, "frozen") and is_active(machine, "frozen"))
    sh(machine, "crm_resource --wait; crm resource meta frozen set target-role Stopped; systemctl kill -s KILL frozen")
    sh(machine, "crm_resource --wait; crm -w resource cleanup frozen")


def test_a_slow_reload_does_not_fail_a_finished_stop(machine: Machine) -> None:
    sh(machine, "crm -w configure primitive held systemd:held op stop timeout=12s")
    lock = "flock /run/systemd/system sh -c 'touch /run/locked; exec sleep infinity'"
    sh(machine, f"systemd-run --unit=reloading {lock}; until [ -e /run/locked ]; do sleep 0.1; done")
    try:
        sh(machine, "crm -w resource stop held")
    finally:
        sh(machine, "systemctl stop reloading")
    assert "50-pacemaker.conf" in sh(machine, "systemctl show --property=DropInPaths held"), "a reload was needed"
    assert (is_active(machine, "held"), "Failed" in status(machine)) == (False, False)


def test_a_shared_unit_stops_with_its_last_user(machine: Machine) -> None:
    for unit in ("shop.target", "blog.target", "orders.service"):
        sh(machine, f"crm -w configure primitive {Path(unit).stem} systemd:{unit}")
    sh(machine, "crm -w resource stop shop blog")
    assert is_active(machine, "cache")
    sh(machine, "crm -w resource stop orders")
    assert (is_active(machine, "cache"), "Failed" in status(machine)) == (False, False)


def test_an_uncounted_restart_is_a_failure_unless_it_was_requested(machine: Machine) -> None:
    def recorded_run() -> str:
        return sh(machine, "cat /run/systemd/system/upheld.target.d/latest-runs")

    sh(machine, "crm -w configure primitive upheld systemd:upheld.target op monitor interval=1s")
    before = recorded_run()
    sh(machine, "systemctl restart unclean")
    wait_for("a monitor accepts the restart", lambda: recorded_run() != before)
    assert "Failed" not in status(machine)
    sh(machine, "systemctl kill -s KILL unclean")
    wait_for("the crash is reported", lambda: "unclean.service has " in status(machine))
    sh(machine, "crm -w resource stop upheld; crm -w resource cleanup upheld")


def test_dbus_restart_causes_no_failure(machine: Machine) -> None:
    before = machine.journal()
    for _ in range(3):
        machine.run("systemctl", "restart", "dbus")
    assert machine.run("crm_resource", "--force-check", "-r", "base").returncode == 0
    assert machine.journal() == before
    assert "Failed" not in status(machine)


def test_heartbeat_restart_restarts_managed_units(machine: Machine) -> None:
    before = machine.journal()
    assert machine.run("systemctl", "restart", "heartbeat").returncode == 0
    wait_for("the group runs again", lambda: machine.journal().count("web start") > before.count("web start"))
    stops = ["web stop-deactivating", "base stop-deactivating"]
    of_group = [line for line in machine.journal()[len(before) :] if not line.startswith("worker@")]
    assert of_group == [*stops, "base start", "web start"]


def test_unmanaged_units_survive_a_heartbeat_restart(machine: Machine) -> None:
    machine.configure("property maintenance-mode=true\n")
    before = machine.journal()
    assert machine.run("systemctl", "restart", "heartbeat").returncode == 0
    machine.configure("property maintenance-mode=false\n")
    wait_for("they are known again", lambda: bool(re.search(r"\bweb\s.*Started node1\n", status(machine))))
    assert machine.journal() == before


def test_status_shows_why_a_unit_cannot_start(machine: Machine) -> None:
    limits = {"slow": "op start timeout=3s"}
    lines = "".join(f"primitive {name} systemd:{name} {limits.get(name, '')}\n" for name in BROKEN)
    machine.run("crm", "--force", "configure", "load", "update", "-", stdin=lines)
    try:
        for name, why in BROKEN.items():
            wait_for(f"{name} is told", lambda name=name, why=why: why in status(machine))
        wait_for(
            "the slow one is stopped", lambda: machine.run("systemctl", "is-active", "slow").stdout == "inactive\n"
        )
    finally:
        machine.run("crm", "--force", "configure", "delete", *BROKEN)
        wait_for("they are forgotten", lambda: "Failed" not in status(machine))


def test_units_are_listed_and_described_as_agents(machine: Machine) -> None:
    assert {"web", "tick.timer", "worker@"} <= set(machine.run("crm", "ra", "list", "systemd").stdout.split())
    assert "web" in machine.run("crm_resource", "--list-agents", "systemd").stdout.split()
    assert "systemd unit dbus.service" in machine.run("crm", "ra", "info", "systemd:dbus").stdout


def test_shutdown_stops_units_in_the_clusters_order(tmp_path: Path) -> None:
    machine = boot(tmp_path, GROUP)
    try:
        machine.power_off()
        assert machine.journal() == ["base start", "web start", "web stop-deactivating", "base stop-deactivating"]
    finally:
        machine.close()
