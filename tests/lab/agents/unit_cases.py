"""Generates systemd units in which every pair of settings occurs together."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import combinations, product

SERVER = """\
#!/bin/sh
# Usage: serve CASE TYPE. All processes of a case hold a lock, which shows on every node that they exist.
# The test holds the lock for a moment when it checks for processes.
mine=/lab/locks/$1.$(hostname)
for lock in /lab/locks/$1.*; do
    [ $lock = $mine ] || [ ! -e $lock ] || flock -w 0.5 $lock true || echo $1 >>/lab/overlaps
done
exec 9>>$mine; flock -s 9
(trap '' TERM; exec sleep infinity) &
main='if [ -e /run/broken ]; then sleep 2; exit 1; fi; exec sleep infinity'
case $2 in
oneshot) exit ;;
forking) sh -c "$main" & echo $! >/run/$1.pid; exit ;;
notify) systemd-notify --ready ;;
esac
echo $$ >/run/$1.pid; eval "$main"
"""
_UMBRELLA = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n"
_SHAPES = {
    "service": ("{0}.service", "", ""),
    "retriggered": ("{0}.service", "", ""),
    "socket": ("{0}.socket", "[Socket]\nListenStream=127.0.0.1:{1}\n", ""),
    "accept": ("{0}.socket", "[Socket]\nListenStream=127.0.0.1:{1}\nAccept=yes\nMaxConnections=1\n", ""),
    "path": ("{0}.path", "[Path]\nPathExists=/etc/passwd\n", ""),
    "timer": ("{0}.timer", "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n", ""),
    "wants": ("{0}.target", "[Unit]\nWants={0}.service\n", ""),
    "target": ("{0}.target", "[Unit]\nWants={0}.service\n", "PartOf={0}.target"),
    "umbrella": ("{0}-all.service", "[Unit]\nWants={0}.service\n" + _UMBRELLA, "PartOf={0}-all.service"),
    "mount": (
        "mnt-{0}.mount",
        "[Unit]\nWants={0}.service\n[Mount]\nWhat=tmpfs\nType=tmpfs\nWhere=/mnt/{0}\n",
        "BindsTo=mnt-{0}.mount\nAfter=mnt-{0}.mount",
    ),
}
"""The resource's unit, its text, and the dependencies of the service that has the processes."""
_RESTARTS = {
    "none": ("", ""),
    "file": ("Restart=on-failure\nRestartSec=0", ""),
    "adopted": ("Restart=on-failure\nRestartSec=0", ""),
    "override": ("", "Restart=on-failure\nRestartSec=1h"),
    "forced": ("RestartForceExitStatus=1 SIGKILL\nRestartSec=0", ""),
}
"""The lines of the unit file and of override.conf. An adopted unit runs before the cluster knows it."""
_DIMENSIONS = (
    tuple(_SHAPES),
    ("simple", "exec", "forking", "notify", "oneshot"),
    ("control-group", "mixed", "process", "none"),
    ("yes", "no"),
    tuple(_RESTARTS),
)


@dataclass(frozen=True)
class Case:
    """One resource and its units."""

    number: int
    shape: str
    type: str
    kill_mode: str
    send_sigkill: str
    restart: str

    @property
    def name(self) -> str:
        return f"case{self.number}"

    @property
    def port(self) -> int:
        return 7000 + self.number

    @property
    def unit(self) -> str:
        return _SHAPES[self.shape][0].format(self.name)

    @property
    def must_fail_over(self) -> bool:
        """Whether a crash is a failure of the resource. A job or a connection's handler may end once."""
        if self.type == "oneshot" or self.shape == "accept":
            return False
        return self.restart != "none" or self.shape not in ("timer", "path", "mount")

    def files(self) -> dict[str, str]:
        """Return the unit files by their paths below /etc/systemd/system."""
        _, text, dependencies = (each.format(self.name, self.port) for each in _SHAPES[self.shape])
        service = f"{self.name}{'@' if self.shape == 'accept' else ''}.service"
        in_file, in_override = _RESTARTS[self.restart]
        by_type = {"forking": f"PIDFile=/run/{self.name}.pid", "oneshot": "RemainAfterExit=yes"}.get(self.type, "")
        if self.type == "oneshot" and self.restart == "forced":
            in_file = ""  # systemd rejects this combination.
        files = {
            self.unit: text,
            service: f"[Unit]\n{dependencies}\nStartLimitIntervalSec=0\n[Service]\nType={self.type}\n{by_type}\n"
            f"ExecStart=/bin/sh /lab/serve {self.name} {self.type}\nNotifyAccess=all\nTimeoutStopSec=1\n"
            f"KillMode={self.kill_mode}\nSendSIGKILL={self.send_sigkill}\n{in_file}\n",
        }
        if in_override:
            files[f"{service}.d/override.conf"] = f"[Service]\n{in_override}\n"
        if self.shape == "retriggered":
            files[f"{self.name}.timer"] = "[Timer]\nOnCalendar=*:*:0/2\nAccuracySec=1ms\n"
        return files


def generate() -> Iterator[Case]:
    """Yield cases until each value of a dimension has occurred with each value of every other dimension."""
    pairs = {values: set(combinations(enumerate(values), 2)) for values in product(*_DIMENSIONS)}
    missing = set().union(*pairs.values())
    number = 0
    while missing:
        best = max(pairs, key=lambda values: len(pairs[values] & missing))
        missing -= pairs[best]
        number += 1
        yield Case(number, *best)
