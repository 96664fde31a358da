"""Creates Debian root filesystems with debootstrap.

They are cached outside the checkout, because CI uses fresh clones. Use an image only as the lower layer of an overlay.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
from pathlib import Path

CODENAMES = {12: "bookworm", 13: "trixie"}
NEW_NAMESPACES = (
    *("setpriv", "--pdeathsig", "KILL"),
    *("unshare", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"),
)
"""The prefix of a command whose mounts and processes disappear when it or its caller ends."""
_BOOTSTRAP = r"""
mkdir -p "$1/etc/dpkg/dpkg.cfg.d"
echo force-unsafe-io >"$1/etc/dpkg/dpkg.cfg.d/lab"
debootstrap --variant=minbase "$2" "$1" "$3"
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$1/usr/sbin/policy-rc.d"
chroot "$1" apt-get clean
"""
_INSTALL = """
cp -a "$2" "$1"
mount -t proc -o ro proc "$1/proc"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
unset TMPDIR
chroot "$1" apt-get update -qq
chroot "$1" apt-get install -qq --no-install-recommends $3
chroot "$1" apt-get clean
"""


class CannotBootstrap(Exception):
    """The host lacks a prerequisite for creating an image."""


def cache_directory() -> Path:
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "pacekeeper")


def image(release: int, packages: str) -> Path:
    """Return a minimal Debian with the space-separated packages, creating it on first use."""
    base, root = _path(release, _BOOTSTRAP), path(release, packages)
    if not root.exists():
        if not (shutil.which("debootstrap") and (url := mirror())):
            raise CannotBootstrap("needs debootstrap, and a Debian mirror in the apt sources")
        _create(base, _BOOTSTRAP, CODENAMES[release], url)
        _create(root, _INSTALL, str(base), packages)
    return root


def path(release: int, packages: str) -> Path:
    """Return the directory of an image, which exists only after `image` has created it."""
    return _path(release, _BOOTSTRAP + _INSTALL + packages)


def mirror() -> str:
    """Return the Debian mirror in the host's apt sources, or an empty string if there is none."""
    if shutil.which("apt-get") is None:
        return ""
    command = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian", "Component: main"]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.partition("\n")[0]


def _path(release: int, recipe: str) -> Path:
    return cache_directory() / f"debian-{release}-{hashlib.sha256(recipe.encode()).hexdigest()[:8]}"


def _create(root: Path, script: str, *arguments: str) -> None:
    root.parent.mkdir(parents=True, exist_ok=True)
    with root.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            unfinished = root.with_suffix(".unfinished")
            shutil.rmtree(unfinished, ignore_errors=True)
            command = [*NEW_NAMESPACES, "sh", "-ec", script, "sh", str(unfinished), *arguments]
            subprocess.run(command, check=True, umask=0o022, stdin=subprocess.DEVNULL)
            unfinished.rename(root)
