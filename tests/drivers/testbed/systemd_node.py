"""A lab node that runs a real systemd, starts heartbeat.service at boot, and can shut itself down.

Like other nodes, it overlays the host's files, but /root, /opt, /srv and /mnt start empty. It does not inherit the
host's enabled units, and it does not affect the host's systemd or kernel.
"""

import os
import subprocess
import sys
from collections.abc import Mapping
from functools import cached_property
from pathlib import Path
from typing import IO

from ipc.files.optional_files import text_or_empty
from lab.namespaces.lab import available
from lab.namespaces.node import COMMANDS, HANGS_S, UMASK, LabError, Node
from lab.namespaces.waiting import wait_for

ROOT = Path(__file__).parents[3]
SYSTEMD = Path("/lib/systemd/systemd")
BUS = Path("/lib/systemd/system/dbus.socket")
_ENABLED_BY_PACKAGES = Path("var/lib/systemd/deb-systemd-helper-enabled")
"""Debian's record of the links that packages created under /etc/systemd/system, including links removed since."""
PATH = f"{COMMANDS}:/usr/sbin:/usr/bin:/sbin:/bin"

_BOOT = """\
set -e
exec 3<&0 4>&1 </dev/null >&2
echo $$ >"$CGROUP/cgroup.procs"
(   # kill the node when its lab exits
    exec 4>&-
    read -r word <&3 || :
    read -r _ _ _ parent _ </proc/self/stat
    [ "$word" = keep ] || [ "$parent" != $$ ] || kill -9 $$
) &
exec 3<&-
exec unshare --fork --kill-child --pid --mount --uts --ipc --net --cgroup sh -ec '
mount --make-rprivate /
R=$OWN/../mount-point; mount -t tmpfs -o mode=755 tmpfs "$R"
for source in "$IMAGE"/*; do
    d=/${source##*/}
    case $d in
    /etc | /usr | /var)
        mkdir -p "$R$d" "$OWN$d" "$OWN/../work$d"
        mount -t overlay overlay -o "lowerdir=$source,upperdir=$OWN$d,workdir=$OWN/../work$d" "$R$d" ;;
    /root | /opt | /srv | /mnt) mkdir -p "$R$d" "$OWN$d"; mount --bind "$OWN$d" "$R$d" ;;
    /proc | /sys | /run | /tmp | /dev) mkdir "$R$d" ;;
    *)  if [ -L "$source" ]; then cp -P "$source" "$R$d"
        elif [ -d "$source" ]; then mkdir "$R$d"; mount --rbind "$source" "$R$d"; mount -o remount,bind,ro "$R$d"
        fi ;;
    esac
done
mount -t proc proc "$R/proc"; mount -t sysfs sysfs "$R/sys" -o ro
[ ! -e "$R/proc/sysrq-trigger" ] || mount --bind /dev/null "$R/proc/sysrq-trigger"
for d in run tmp dev; do mount -t tmpfs tmpfs "$R/$d"; done
mkdir -p "$R/run/systemd/system-generators"
for name in $GENERATORS; do : >"$R/run/systemd/system-generators/systemd-$name-generator"; done
chmod 755 "$R/dev"  # in a sticky directory not even root can redirect into a device that somebody else owns
cat /proc/sys/kernel/random/uuid >"$R/run/boot_id"; mount --bind "$R/run/boot_id" "$R/proc/sys/kernel/random/boot_id"
for d in "$PYTHON" "$VENV"; do [ -d "$R$d/bin" ] || { mkdir -p "$R$d"; mount --bind -o ro "$d" "$R$d"; }; done
for p in "$PYTHON"/bin/python3.[0-9][0-9]; do [ "$PYTHON" = /usr ] || ln -sf "$p" "$R/usr/bin"; done
for d in "$CHECKOUT" "$LAB"; do [ -d "$R$d" ] || mkdir -p "$R$d"; mount --bind "$d" "$R$d"; done  # they may be in /tmp
for d in null zero full random urandom tty; do touch "$R/dev/$d"; mount --bind "/dev/$d" "$R/dev/$d"; done
mkdir "$R/dev/pts" "$R/dev/shm"
mount -t devpts devpts "$R/dev/pts" -o newinstance,ptmxmode=0666; ln -s pts/ptmx "$R/dev/ptmx"
mount -t cgroup2 cgroup2 "$R/sys/fs/cgroup"
mkdir "$R/lab"; mount --bind "$LAB" "$R/lab"
mount --bind "$OWN/../units" "$R/etc/systemd/system"
: >"$R/etc/machine-id"; hostname "$NAME"
cd "$R"; mkdir -p old; pivot_root . old; umount -l /old
echo ready >&4; exec 4>&-
until [ -e /run/lab-connected ]; do sleep 0.01; done
exec env -i container=lab PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --system --unit=multi-user.target
'
"""
_MASKED = (
    "dev-hugepages.mount", "dev-mqueue.mount", "kmod-static-nodes.service", "modprobe@.service",
    "sys-fs-fuse-connections.mount", "sys-kernel-config.mount", "sys-kernel-debug.mount", "sys-kernel-tracing.mount",
    "systemd-logind.service", "systemd-modules-load.service", "systemd-random-seed.service", "systemd-sysctl.service",
    "systemd-sysusers.service", "systemd-timesyncd.service", "systemd-update-utmp.service",
)  # fmt: skip
"""Units that would configure the host's kernel or are useless in a lab. An empty unit file masks each of them."""
_MASKED_GENERATORS = (
    "cryptsetup", "debug", "getty", "gpt-auto", "hibernate-resume", "integritysetup", "rc-local", "run",
    "system-update", "veritysetup",
)  # fmt: skip
"""Generators for disks, terminals and kernel options, which a node does not have. They would slow down every reload."""
BARE: Mapping[str, str | None] = {
    "multi-user.target": "[Unit]\nRequires=basic.target\nAfter=basic.target\n",
    "heartbeat.service": None,
    "heartbeat.service.d/path.conf": None,
}
"""The units of a node that has no Pacekeeper installation and starts no service at boot."""


def unavailable() -> str:
    """Return the reason why this host cannot boot systemd nodes, or an empty string if it can."""
    if not (SYSTEMD.exists() and BUS.exists() and own_cgroup()):
        return "needs systemd, dbus and a mounted cgroup v2 hierarchy"
    return available()


def own_cgroup() -> Path | None:
    """Return this process's directory in the cgroup v2 hierarchy, which may be mounted alone or beside v1."""
    mounts = [line.split() for line in Path("/proc/self/mounts").read_text(errors="replace").splitlines()]
    path = Path("/proc/self/cgroup").read_text(encoding="utf-8").rpartition("0::/")[2].strip()
    groups = (Path(point, path) for _, point, kind, *_ in mounts if kind == "cgroup2")
    return next((group for group in groups if (group / "cgroup.procs").exists()), None)


class SystemdNode(Node):
    """A lab node that boots systemd and mounts the lab's directory at /lab.

    Call `install_units` before its first boot.
    """

    @classmethod
    def image(cls) -> Path:
        """Return the root filesystem that the node overlays. Override this to run another distribution."""
        return Path("/")

    def install_units(self, units: Mapping[str, str | None]) -> None:
        """Write `units` under /etc/systemd/system, together with the default units that start heartbeat.service.

        A value of None omits a default unit.
        """
        files: dict[str, str | None] = {
            **dict.fromkeys(_MASKED, ""),
            "heartbeat.service": (ROOT / "heartbeat/heartbeat.service").read_text(encoding="utf-8"),
            "heartbeat.service.d/path.conf": f"[Service]\nEnvironment=PATH={PATH}\n",
            "multi-user.target": "[Unit]\nRequires=basic.target\nAfter=basic.target\nWants=heartbeat.service\n",
            "network-online.target": "[Unit]\n",
            **units,
        }
        for name, content in files.items():
            if content is None:
                continue
            path = self.directory / "units" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(content, encoding="utf-8")

    def enable_as_packaged(self, package: str) -> None:
        """Enable the units that installing a Debian package would enable. Call this before the first boot."""
        image = self.image()
        for file in map(Path, (image / f"var/lib/dpkg/info/{package}.list").read_text(encoding="utf-8").splitlines()):
            links = image / _ENABLED_BY_PACKAGES / f"{file.name}.dsh-also"
            if not (file.parent.match("lib/systemd/system") and links.exists()):
                continue
            for line in links.read_text(encoding="utf-8").split():
                name = Path(line).relative_to("/etc/systemd/system")
                link = self.directory / "units" / name
                if (image / _ENABLED_BY_PACKAGES / name).exists() and not link.is_symlink():
                    link.parent.mkdir(parents=True, exist_ok=True)
                    also = file.with_name(name.name)  # A unit listed in Also= has its own file, but an alias does not.
                    link.symlink_to(also if (image / also.relative_to("/")).exists() else file)

    def file(self, path: str) -> Path:
        """Return the host path of one of the node's files."""
        return self.directory / "own" / path.lstrip("/")

    def start(self) -> None:
        """Start heartbeat.service if it is not already running."""
        self.run(["systemctl", "start", "heartbeat"])

    def has_booted(self) -> bool:
        """Return whether systemd has reached basic.target."""
        return self.run(["systemctl", "is-active", "basic.target"], check=False).returncode == 0

    def wait_off(self) -> None:
        """Wait until the node has shut itself down."""
        assert self._holder is not None
        self._holder.wait(timeout=HANGS_S)

    def kill(self) -> None:
        """Cut the node's power, or clean up if it has already shut itself down."""
        with self.power_lock:
            if self.is_on:
                self._cut_power()
            elif self._holder is not None:
                self._clear()

    def runs(self, unit: str) -> bool:
        """Return whether a service's cgroup contains any process, without asking systemd."""
        template, instance, _ = unit.partition("@")
        inside = "system-" + template.replace("-", "\\x2d") + ".slice/" if instance else ""
        return bool(text_or_empty(self._cgroup / f"system.slice/{inside}{unit}.service/cgroup.procs"))

    @cached_property
    def _cgroup(self) -> Path:
        """The node's own cgroup. If nodes shared one, systemd would confuse their units of the same name."""
        parent = own_cgroup()
        if parent is None:
            raise LabError(f"cannot boot {self.name}: no cgroup v2 hierarchy is mounted")
        return parent / f"{self.directory.parent.name}-{self.name}"

    def _boot(self) -> None:
        if self._holder is not None:
            self._clear()
        super()._boot()
        Path(f"/proc/{self._pid}/root/run/lab-connected").touch()

    def _clear(self) -> None:
        super()._clear()
        wait_for(f"{self._cgroup} is empty", lambda: not self._cgroup.exists() or _remove(self._cgroup), pause_s=0.01)

    def _start_holder(self, _plan: Path, ready: int, lifeline: int, console: IO[bytes]) -> subprocess.Popen[bytes]:
        self._cgroup.mkdir(exist_ok=True)
        for name in ("own", "units", "mount-point"):
            (self.directory / name).mkdir(exist_ok=True)
        environment = {
            "PATH": os.environ["PATH"],
            "CGROUP": str(self._cgroup),
            "IMAGE": str(self.image()).rstrip("/"),
            "LAB": str(self.directory.parent),
            "OWN": str(self.directory / "own"),
            "CHECKOUT": str(ROOT),
            "PYTHON": sys.base_prefix,
            "VENV": sys.prefix,
            "NAME": self.name,
            "GENERATORS": " ".join(_MASKED_GENERATORS),
        }
        return subprocess.Popen(
            ["sh", "-c", _BOOT],
            env=environment,
            stdin=lifeline,
            stdout=ready,
            stderr=console,
            start_new_session=True,
            umask=UMASK,
        )


def _remove(group: Path) -> bool:
    """Try to remove a cgroup and its children, and return whether that succeeded."""
    try:
        for directory, _, _ in os.walk(group, topdown=False):
            os.rmdir(directory)
    except OSError:  # Its last processes are still exiting.
        return False
    return True
