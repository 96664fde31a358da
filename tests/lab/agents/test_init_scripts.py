"""For init scripts that delegate to systemd, the cluster reports the actual state of the service."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.node import WaitTimeout
from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable
from tests.lab.services.test_debian_services import ANSWERS, DATABASE, PREPARATION, UNITS

LACKING = [
    name
    for name in ("postgresql", "nginx", "apache2", "haproxy", "redis-server")
    if not Path("/etc/init.d", name).exists()
]
WHY_NOT = unavailable() or (f"needs the init scripts of {', '.join(LACKING)}" if LACKING else "")
WATCHES = ("lrmd/classes/", "lrmd/systemd/")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(900), pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT or "-")]

AGENTS = {
    "db": "lsb:postgresql",
    "nginx": "service:nginx",
    "apache": "heartbeat:apache2",
    "haproxy": "lsb:haproxy",
    "redis": "service:redis-server",
}
BEGINNING = "property stonith-enabled=false\nop_defaults timeout=100s\n"
LOGGED = """\
[Service]
ExecStart=/bin/sleep infinity
ExecStop=/bin/sh -c 'echo {0} stop-begins >>/lab/journal; sleep {1}'
ExecStopPost=/bin/sh -c 'echo {0} stop-ended >>/lab/journal'
"""
HANDS_OVER = "#!/bin/sh\n. /lib/lsb/init-functions\nexit 1\n"
WITHOUT_UNIT = """\
#!/bin/sh
### BEGIN INIT INFO
# Provides: old
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
test -x /usr/local/bin/oldd || exit 0
. /lib/lsb/init-functions
case $1 in
start) start-stop-daemon --start --oknodo -b -m -p /run/old.pid --exec /usr/local/bin/oldd -- infinity ;;
stop) echo old stop-begins >>/lab/journal
      start-stop-daemon --stop --oknodo --retry 5 --remove-pidfile -p /run/old.pid
      echo old stop-ended >>/lab/journal ;;
status) status_of_proc -p /run/old.pid /usr/local/bin/oldd old ;;
*) echo "Usage: $0 start|stop|status"; exit 3 ;;
esac
"""


def sh(machine: Machine, line: str, stdin: str = "") -> str:
    done = machine.run("sh", "-ec", line, stdin=stdin)
    assert done.returncode == 0, f"{line}: {done.stdout}{done.stderr}"
    return done.stdout


def holds(machine: Machine, line: str) -> bool:
    return machine.run("sh", "-c", line).returncode == 0


def install(machine: Machine, name: str, text: str) -> None:
    sh(machine, f"cat >/etc/init.d/{name}; chmod 755 /etc/init.d/{name}", text)


def wait_told(machine: Machine, pattern: str) -> None:
    def status() -> str:
        return machine.run("crm_mon", "-1", "--inactive").stdout

    try:
        wait_for(pattern, lambda: bool(re.search(pattern, status())))
    except WaitTimeout as error:
        error.add_note(status())
        raise


def add(machine: Machine, name: str, agent: str) -> None:
    sh(machine, f"crm --force configure primitive {name} {agent} op monitor interval=2s")


def remove(machine: Machine, name: str) -> None:
    sh(machine, f"crm -w resource stop {name}; crm -w configure delete {name}; crm -w resource cleanup")


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    machine = Machine(tmp_path_factory.mktemp("scripts"), {"web.service": LOGGED.format("web", 0)})
    try:
        machine.boot()
        sh(machine, PREPARATION)
        machine.configure(BEGINNING)
        yield machine
    finally:
        machine.close()


@pytest.mark.long(seconds=12, watches=WATCHES)
@pytest.mark.parametrize("name", AGENTS)
def test_killed_service_is_recovered_and_masked_service_fails(machine: Machine, name: str) -> None:
    script = AGENTS[name].partition(":")[2]
    add(machine, name, AGENTS[name])
    wait_told(machine, rf"\b{name}\s.*Started node1")
    assert holds(machine, ANSWERS[name])
    sh(machine, f"systemctl kill --signal=KILL {UNITS[name]}")
    wait_told(machine, rf"(?s)Failed.*{name}.*{script}.service: ")
    wait_for("it answers again", lambda: holds(machine, ANSWERS[name]))
    sh(machine, f"crm -w resource cleanup; systemctl mask {script}; systemctl kill --signal=KILL {UNITS[name]}")
    wait_told(machine, "the unit is masked")
    wait_told(machine, rf"\b{name}\s.*Stopped")
    sh(machine, f"systemctl unmask {script}")
    remove(machine, name)
    assert "pacemaker" not in sh(machine, "find /run/systemd/system")


@pytest.mark.long(seconds=15, watches=WATCHES)
@pytest.mark.parametrize("name", ["nginx", "apache"])
def test_renamed_unit_is_monitored_through_its_init_script(machine: Machine, name: str) -> None:
    unit = UNITS[name]
    add(machine, name, f"systemd:{unit}")
    wait_told(machine, rf"{name}\s.*Started node1")
    sh(machine, f"cd /lib/systemd/system; mv {unit}.service renamed.service; systemctl daemon-reload")
    if name == "apache":  # Debian's script can't start it without its unit
        sh(machine, "crm -w resource unmanage apache")
    sh(machine, f"systemctl kill {unit}")
    wait_told(
        machine,
        r"apache\s.*Stopped"
        if name == "apache"
        else "`/etc/init.d/nginx status` reports that the service is not running",
    )
    sh(machine, f"cd /lib/systemd/system; mv renamed.service {unit}.service; systemctl daemon-reload")
    sh(machine, f"crm -w resource manage {name}")
    wait_for("it answers again", lambda: holds(machine, ANSWERS[name]))
    remove(machine, name)
    assert not holds(machine, ANSWERS[name])


@pytest.mark.long(seconds=20, watches=WATCHES)
def test_script_without_a_unit_is_monitored_with_its_status_action(machine: Machine) -> None:
    install(machine, "old", WITHOUT_UNIT)
    add(machine, "old", "lsb:old")
    wait_told(machine, "the service is not installed")
    sh(machine, "cp /bin/sleep /usr/local/bin/oldd; crm -w resource cleanup")
    wait_told(machine, r"old\s.*Started node1")
    sh(machine, "kill -9 $(cat /run/old.pid)")
    wait_told(machine, "the service is not running")
    wait_for("it runs again", lambda: holds(machine, "pidof oldd"))
    sh(machine, "crm -w resource stop old; SYSTEMCTL_SKIP_REDIRECT=1 /etc/init.d/old start; crm -w resource refresh")
    wait_for("what was started past systemd is found and stopped", lambda: not holds(machine, "pidof oldd"))
    remove(machine, "old")


@pytest.mark.long(seconds=10, watches=WATCHES)
def test_unit_is_stopped_after_its_alias_is_removed(machine: Machine) -> None:
    sh(machine, "ln -s web.service /etc/systemd/system/www.service; systemctl daemon-reload")
    add(machine, "www", "systemd:www")
    wait_told(machine, r"www\s.*Started node1")
    sh(machine, "rm /etc/systemd/system/www.service; systemctl daemon-reload; crm_resource --force-check -r www")
    remove(machine, "www")
    assert not holds(machine, "systemctl is-active web")


@pytest.mark.long(seconds=20, watches=WATCHES)
@pytest.mark.parametrize("is_found", [False, True], ids=["started", "found running"])
def test_shutdown_stops_services_in_the_clusters_order(tmp_path: Path, is_found: bool) -> None:
    """A service that is found running was started by its init script, as classic Heartbeat does."""
    logged = LOGGED.format("db", 0).replace("ExecStart=/bin/sleep infinity", "")
    machine = Machine(tmp_path, {"app.service": LOGGED.format("app", 2), f"{DATABASE}.service.d/logged.conf": logged})
    try:
        machine.boot()
        sh(machine, f"{PREPARATION}\ncp /bin/sleep /usr/local/bin/oldd")
        install(machine, "app", HANDS_OVER)
        install(machine, "old", WITHOUT_UNIT)
        if is_found:
            sh(machine, "for name in postgresql old app; do /etc/init.d/$name start; done")
        machine.configure(
            f"{BEGINNING}primitive db lsb:postgresql\nprimitive old heartbeat:old\nprimitive app service:app\n"
            "group all db old app\n"
        )
        wait_told(machine, r"(?s)db\s[^\n]*Started.*old\s[^\n]*Started.*app\s[^\n]*Started")
        machine.power_off()
        assert machine.journal() == [
            f"{name} stop-{end}" for name in ("app", "old", "db") for end in ("begins", "ended")
        ]
    finally:
        machine.close()
