"""A throwaway Debian system that contains a copy of this checkout.

It has its own files and processes, but shares the host's network, devices and cgroups. It is no security boundary.
"""

import os
import shutil
import ssl
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from tests.roots import images

ROOT = Path(__file__).parents[2]
PREREQUISITES = "ca-certificates"
"""README.md asks only for Python, which the system gets from the host. pip needs the certificates."""
PEERS = "git pacemaker pacemaker-cli-utils corosync crmsh"
INHERITED_VARIABLES = ("http_proxy", "https_proxy", "no_proxy", "PIP_INDEX_URL", "PIP_DEFAULT_TIMEOUT")
_ENTER = """
mkdir -p upper work root tmp
mount -t overlay overlay -o "lowerdir=$IMAGE,upperdir=upper,workdir=work" root
mount -t proc proc root/proc
# sbd and Pacemaker reboot through this file, and no namespace contains its effect.
[ ! -e root/proc/sysrq-trigger ] || mount --bind /dev/null root/proc/sysrq-trigger
mount --rbind /sys root/sys
mount --rbind /dev root/dev
mount -t tmpfs tmpfs root/dev/shm
mount -t tmpfs -o mode=755 tmpfs root/run
mkdir -m 1777 root/run/lock
# Lab nodes keep the upper layers of their overlays in /tmp, which therefore cannot be an overlay.
chmod 1777 tmp
mount --bind tmp root/tmp
cp /etc/hosts /etc/resolv.conf root/etc
if [ -n "$CERTIFICATES" ]; then
    cp "$CERTIFICATES" root/etc/ssl/host.crt
    printf '[global]\\ncert = /etc/ssl/host.crt\\n' >root/etc/pip.conf
fi
grep -q "^$USER:" root/etc/passwd || chroot root useradd --create-home --shell /bin/bash "$USER"
mkdir -p "root$HOME/pacekeeper" root/old root/opt/python
mount --bind -o ro "$HOST_PYTHON" root/opt/python
ln -sf /opt/python/bin/python3 root/usr/local/bin/python3.15
mount --bind source "root$HOME/pacekeeper"
cd root
pivot_root . old
umount -l /old
rmdir /old
cd "$HOME/pacekeeper"
chown -R "$USER:" .
[ "$USER" = root ] || PATH=/usr/local/bin:/usr/bin:/bin
unset IMAGE CERTIFICATES HOST_PYTHON
# This shell stays as process 1 to reap orphans.
setsid --wait setpriv --reuid "$USER" --regid "$USER" --init-groups "$@" || exit
"""


@dataclass(frozen=True)
class Case:
    """A kind of machine on which the README's commands must work."""

    release: int
    has_peers: bool
    is_root: bool
    is_archive: bool = False
    """Whether the sources lack their git history."""

    @property
    def name(self) -> str:
        return f"{self.release}-{'peers' if self.has_peers else 'minimal'}-{'root' if self.is_root else 'user'}"

    def image(self) -> Path:
        return images.image(self.release, f"{PREREQUISITES} {PEERS}" if self.has_peers else PREREQUISITES)


@dataclass(frozen=True)
class Machine:
    """An overlay over a case's image. All changes are stored in `directory`."""

    case: Case
    directory: Path

    def copy_sources(self) -> None:
        """Copy the checkout with its uncommitted changes. Replace an earlier copy, but keep its .venv and caches."""
        source, manifest = self.directory / "source", self.directory / "manifest"
        for name in manifest.read_text().splitlines() if manifest.exists() else ():
            (source / name).unlink(missing_ok=True)
        names = source_files()
        manifest.write_text("\n".join(names))
        for name in names:
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, source / name, follow_symlinks=False)
        if not self.case.is_archive:
            clone = self.directory / "clone"
            for earlier in (clone, source / ".git"):
                shutil.rmtree(earlier, ignore_errors=True)
            # With hard links, changing the owner of the copy would also change the original.
            subprocess.run(["git", "clone", "--quiet", "--no-checkout", "--no-hardlinks", ROOT, clone], check=True)
            subprocess.run(["git", "read-tree", "HEAD"], cwd=clone, check=True)
            (clone / ".git").rename(source / ".git")

    def run(self, command: Sequence[str], log: IO[bytes] | None = None) -> int:
        """Run a command in the copy of the checkout, and return its exit code. No process outlives the command."""
        user, home = ("root", "/root") if self.case.is_root else ("tester", "/home/tester")
        environment = {name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ} | {
            "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "USER": user,
            "LOGNAME": user,
            "HOME": home,
            "HOST_PYTHON": sys.base_prefix,
            "IMAGE": str(self.case.image()),
            "CERTIFICATES": os.environ.get("PIP_CERT") or ssl.get_default_verify_paths().cafile or "",
        }
        return subprocess.call(
            [*images.NEW_NAMESPACES, "sh", "-ec", _ENTER, "sh", *command],
            cwd=self.directory,
            env=environment,
            stdin=subprocess.DEVNULL if log else None,
            stdout=log,
            stderr=log,
        )


def source_files() -> list[str]:
    """Return the checkout's files that git does not ignore."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.check_output(command, cwd=ROOT, text=True).split("\0")
    return sorted(name for name in set(names) if (ROOT / name).is_file())
