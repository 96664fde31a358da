"""The administrator's actions and mistakes in the PostgreSQL soak test, on the database of `debian`.

Each starts on a fully redundant database and returns a description of itself. Rows may be lost only through a
confirmed `force-promote`, and then only those that the chosen node lacks.
"""

import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cached_property

from lab.namespaces.lab import boottime
from tests.drivers.postgresql import debian, machines
from tests.drivers.postgresql.cluster import CLONE
from tests.drivers.postgresql.faults import REACTION_S, Scenario, happens
from tests.drivers.testbed.recovery_checks import NotSettled

_RUNNING, _STOPPED, _MAINTENANCE = "with the resource running", "with the resource stopped", "in maintenance"
_NODE_MAINTENANCE = "in node maintenance"
_STOP = "$CTL stop -m fast || true"
_WITHOUT_STANDBYS = "sql -c \"alter system set synchronous_standby_names = ''\" -c 'select pg_reload_conf()'"
_RESTORE_TO_A_POINT = """
rm -rf $DATA; cp -a $SHARED/base $DATA
printf '%s\\n' "restore_command = 'cp $SHARED/$SYSTEM/%f %p'" "recovery_target_timeline = $TIMELINE" \\
    "recovery_target_lsn = '$LSN'" "recovery_target_action = promote" >>$DATA/postgresql.auto.conf
as_owner touch $DATA/recovery.signal
$CTL start -o '-c listen_addresses='
while [ -e $DATA/recovery.signal ] && [ -e $DATA/postmaster.pid ]; do sleep 0.2; done
until [ "$(sql -c 'select pg_is_in_recovery()')" = f ]; do sleep 0.2; done
sql -c 'select number from rows'
$CTL stop
"""
_UPGRADE = """
rm -f $DATA/standby.signal; $CTL start -o '-c listen_addresses='; $CTL stop
cd /var/lib/postgresql; as_owner $BIN/initdb -N -D $DATA.new --encoding=UTF8 --locale=C.UTF-8 >/dev/null
as_owner $BIN/pg_upgrade -N -b $BIN -B $BIN -d $DATA -D $DATA.new -o "-c config_file=$ETC/postgresql.conf" \\
    -o '-c archive_mode=off -c synchronous_standby_names=' >&2
rm -r $DATA; mv $DATA.new $DATA
"""
_SMALL_DISK = """
rm -rf $DATA.old-* $DATA.wal-*; H=$(dirname $DATA); mv $H $H.large; mkdir $H
mount -t tmpfs -o size=$(($(du -sm $H.large | cut -f1) + 400))m,mode=755,uid=$(id -u postgres) small $H
cp -a $H.large/. $H
"""
_LARGE_DISK = """
H=$(dirname $DATA); rm -rf $H/ballast $H.large; cp -a $H $H.large; umount -l $H; rmdir $H; mv $H.large $H
"""


class Administrator(Scenario):
    """Performs one piece of work."""

    @cached_property
    def _condition(self) -> str:
        return self._rng.choice((_RUNNING, _STOPPED, _MAINTENANCE, _NODE_MAINTENANCE))

    def restart(self) -> str:
        """Stop or restart a server with Debian's tools."""
        action = self._rng.choice(("stop", "restart", "restart"))
        with self._supervision(self._condition, self._victim):
            self._shell(self._victim, _STOP + ("; $CTL start || true" if action == "restart" else ""))
            time.sleep(self._rng.uniform(0, 3))
        return f"{action} of {self._victim_text} by hand, {self._condition}"

    def run_without_standbys(self) -> str:
        """Restart the primary so that it acknowledges commits that no standby has."""
        is_stopped = self._rng.random() < 0.5
        with self._supervision(self._rng.choice((_MAINTENANCE, _NODE_MAINTENANCE))):
            self._firewall.block_replication(self._primary, self._peers(self._primary))
            self._shell(self._primary, f"{_STOP}; $CTL start -o '-c synchronous_standby_names='")
            self._database.clients.wait_for_writes(REACTION_S)
            if is_stopped:
                self._shell(self._primary, _STOP)
            self._firewall.clear()
        return f"commits without standbys on {self._primary}, which is left {'stopped' if is_stopped else 'running'}"

    def promote(self) -> str:
        """Promote a standby by hand. Unless the primary is still running, the standby then acknowledges commits."""
        with self._supervision(self._condition, self._standby):
            if self._condition == _RUNNING:
                self._shell(self._standby, "$CTL promote || true")
            else:
                self._shell(self._primary, _STOP)
                self._shell(self._standby, f"$CTL start || true; $CTL promote; {_WITHOUT_STANDBYS}")
                since, clients = boottime(), self._database.clients
                self._expect("a commit", lambda: clients.commits[-1].at > since)
        if self._condition == _RUNNING:
            self._database.wait_until_redundant(2 * REACTION_S)
            self._database.clients.double_primaries.clear()  # The administrator made the second one.
        return f"promotion of {self._standby} by hand, {self._condition}"

    def restore(self) -> str:
        """Recover a node to an earlier point. The cluster must then wait for the administrator's choice."""
        clients = self._database.clients
        ((lsn,),) = clients.query(self._primary, "select pg_current_wal_flush_lsn()")
        clients.wait_for_writes(REACTION_S)
        source = f"{debian.recovery_source(self._database, self._primary)}LSN={lsn}\n"
        condition, chosen = self._rng.choice((_STOPPED, _MAINTENANCE)), self._rng.choice(list(self._lab.nodes))
        with self._supervision(condition):
            for name in (self._primary, self._victim):
                self._shell(name, _STOP)
            rows = set(map(int, self._shell(self._victim, source + _RESTORE_TO_A_POINT).split()))
        self._expect_conflict()
        if chosen == self._victim:
            clients.accept_loss(clients.acknowledged(boottime()) - rows)
        self._force_promotion(chosen)
        return f"point-in-time recovery of {self._victim_text}, {condition}; then {chosen} is chosen"

    def upgrade(self) -> str:
        """Replace the primary's database with the result of pg_upgrade."""
        with self._supervision(_STOPPED):
            self._shell(self._primary, _UPGRADE)
        self._expect_conflict()
        self._force_promotion(self._primary)
        for name in self._peers(self._primary):
            self._shell(
                name,
                "while [ -e $DATA/postmaster.pid ]; do sleep 0.2; done; mv $DATA $DATA.replaced; rm -r $DATA.replaced",
            )
        debian.take_base_backup(self._database, self._database.wait_until_redundant(2 * REACTION_S))
        return f"pg_upgrade on the primary {self._primary}"

    def delete(self) -> str:
        """Stop a server and delete its data."""
        debian.recovery_source(self._database, self._primary)
        with self._supervision(self._condition, self._victim):
            self._shell(self._victim, f"{_STOP}; mv $DATA $DATA.deleted; rm -rf $DATA.deleted")
        return f"deletion of {self._victim_text}, {self._condition}"

    def full_disk(self) -> str:
        """Fill the primary's disk. A standby must take over."""
        name = self._standby
        self._while_in_standby(name, _SMALL_DISK)
        self._database.switch_over(self._database.wait_until_redundant(2 * REACTION_S), name)
        self._database.wait_until_redundant(2 * REACTION_S)
        self._shell(name, """
            cat /dev/zero >$(dirname $DATA)/ballast || true
            message="pg_logical_emit_message(true, 'x', repeat('x', 1000000))"
            sql -c "select count($message) from generate_series(1, 600)" || true""")  # fmt: skip
        self._expect("a failover", lambda: self._database.clients.primary() not in ("", name))
        self._database.clients.wait_for_writes(REACTION_S)
        self._while_in_standby(name, _LARGE_DISK)
        self._crm(f"resource cleanup {CLONE}")
        return f"full disk on the primary {name}"

    def configuration_error(self) -> str:
        """Reload an invalid file, and in half of the cases crash the server. Health must name the line."""
        self._shell(self._victim, "echo 'work_mem = 64 MB' >$ETC/conf.d/typo.conf; sql -c 'select pg_reload_conf()'")
        self._expect("a report of the error", lambda: "typo.conf, line 1" in self._health())
        if is_crashed := self._rng.random() < 0.5:
            machines.send_signal(self._lab[self._victim], "postgres", signal.SIGKILL)
        self._database.clients.wait_for_writes(REACTION_S)
        self._shell(self._victim, "rm $ETC/conf.d/typo.conf")
        return f"configuration error{' and crash' if is_crashed else ''} on {self._victim_text}"

    @contextmanager
    def _supervision(self, condition: str, *names: str) -> Iterator[None]:
        nodes = sorted({self._primary, *names})
        self._rng.shuffle(nodes)
        before, after = {
            _RUNNING: ([], []),
            _STOPPED: ([f"resource stop {CLONE}"], [f"resource start {CLONE}"]),
            _MAINTENANCE: (["maintenance on"], ["maintenance off"]),
            _NODE_MAINTENANCE: (
                [f"node maintenance {each}" for each in nodes],
                [f"node ready {each}" for each in nodes],
            ),
        }[condition]
        for command in before:
            self._crm(f"--wait {command}")
        yield
        for command in after:
            self._crm(f"--force {command}")

    def _while_in_standby(self, name: str, script: str) -> None:
        self._shell(name, f"crm --force node standby {name}; crm_resource --wait\n{script}crm node online {name}")

    def _expect_conflict(self) -> None:
        self._expect("a report of the conflict", lambda: "force-promote" in self._health())
        if primary := self._database.clients.primary():
            raise NotSettled(f"{primary} was promoted despite a conflict")

    def _force_promotion(self, name: str) -> None:
        command = ["crm", "--force", "resource", "force-promote", CLONE, name]
        self._expect("a forced promotion", lambda: self._lab[name].run(command, check=False).returncode == 0)
        self._expect(f"{name} is promoted", lambda: self._database.clients.primary() == name)

    def _expect(self, what: str, condition: Callable[[], bool]) -> None:
        if not happens(condition, REACTION_S, pause_s=1):
            raise NotSettled(f"not within {REACTION_S:.0f} s: {what}")

    def _health(self) -> str:
        return self._lab[self._primary].run(["crm", "cluster", "health"], check=False).stdout

    def _crm(self, arguments: str) -> None:
        self._shell(self._primary, f"crm {arguments}")

    def _shell(self, name: str, script: str) -> str:
        return debian.shell(self._lab, name, script)


KINDS: dict[str, Callable[[Administrator], str]] = {
    "manual-restart": Administrator.restart,
    "manual-run-without-standbys": Administrator.run_without_standbys,
    "manual-promotion": Administrator.promote,
    "manual-restore": Administrator.restore,
    "manual-upgrade": Administrator.upgrade,
    "manual-deletion": Administrator.delete,
    "full-disk": Administrator.full_disk,
    "configuration-error": Administrator.configuration_error,
}
