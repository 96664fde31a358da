"""Builds the kernel, extra packages and initial RAM disk that the QEMU machines boot.

The packages are downloaded with apt and unpacked into a directory. Nothing is installed on the host.
"""

import fcntl
import lzma
import os
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from lab.namespaces.node import LabError

QEMU = "qemu-system-x86_64"
BUSYBOX = Path("/bin/busybox")
_NEEDED = ("qemu-system-x86", "busybox-static", "kmod", "e2fsprogs", "systemd", "dbus")
_KERNEL = "linux-image-amd64"
_PACKAGES = ("udev", "openssh-server")
"""Packages that servers have but containers usually lack."""
_XZ = b"\xfd7zXZ\0\0"
_MODULES = ("virtio_pci", "virtio_net", "virtio_blk", "9pnet_virtio", "9p", "crc32c_generic", "ext4", "overlay")

_INIT = """\
#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir -p /proc /sys /dev /host /added /own /new
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
for module in /modules/*; do insmod "$module"; done
share() { mount -t 9p -o "trans=virtio,version=9p2000.L,msize=512000,$2" "$1" "$3"; }
share host ro,cache=loose /host; share added ro,cache=loose /added
mount -t ext4 -o noatime /dev/vda /own
mount -t overlay -o lowerdir=/added:/host,upperdir=/own/files,workdir=/own/work overlay /new
mkdir -p /new/lab; share lab cache=none /new/lab
mount -t tmpfs tmpfs /new/tmp; mount -t tmpfs -o mode=755 tmpfs /new/run
cp /bin/busybox /orders /new/run
hostname "$name"; ip link set lo up; ip address add "$address" dev eth0; ip link set eth0 up
if [ ! -e /own/used ]; then  # first boot: remove the identity and enabled services of the host
    (cd /new; rm -rf .dockerenv usr/sbin/policy-rc.d etc/systemd/system/* etc/rc?.d/S* etc/ha.d var/lib/pacekeeper)
    cp -a /own/first/. /new; touch /own/used; sync
fi
for directory in proc sys dev; do mount --bind /$directory /new/$directory; done
chroot /new /run/busybox sh -c '/run/busybox sh /run/orders &'  # enter /new before switch_root moves it
exec switch_root /new $program
"""
_ORDERS = """\
exec <>/dev/ttyS1 >&0 2>&0
stty -echo
echo booted
while read -r order; do
    (   /bin/sh "$order" <"$order.in" >"$order.out" 2>"$order.err"
        echo "done $order $?"
    ) &
done
"""
"""A guest script that runs each script whose path arrives on the second serial port."""


@dataclass(frozen=True, slots=True)
class System:
    """The boot files of a QEMU machine. `added` is a directory that is overlaid on the host's files."""

    kernel: Path
    ram_disk: Path
    added: Path


def unavailable() -> str:
    """Return the reason why this host cannot run QEMU machines, or an empty string if it can."""
    if os.geteuid() != 0 or os.uname().machine != "x86_64":
        return "needs root on x86-64"
    missing = [name for name in _NEEDED if not Path(f"/var/lib/dpkg/info/{name}.list").exists()]
    return f"needs Debian's {', '.join(missing)}" if missing else ""


def provide(directory: Path) -> System:
    """Prepare the boot files in `directory`, downloading packages if necessary. Raises LabError."""
    directory.mkdir(parents=True, exist_ok=True)
    added = directory / "added"
    with (directory / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not added.exists():
            _fetch(added)
        kernel = directory / "kernel"
        if not kernel.exists():
            _unpack(next(added.glob("boot/vmlinuz-*")), kernel)
        ram_disk = directory / "ram-disk"
        _pack(ram_disk, added, _version(added))
    return System(kernel, ram_disk, added)


def _fetch(added: Path) -> None:
    needs = _output("apt-cache", "depends", _KERNEL).split()
    if "Depends:" not in needs:
        raise LabError(f"apt cannot find the package {_KERNEL}; run 'apt-get update'")
    with tempfile.TemporaryDirectory(dir=added.parent) as name:
        work, files = Path(name), Path(name, "files")
        _output("apt-get", "download", needs[needs.index("Depends:") + 1], *_PACKAGES, within=work)
        (files / "usr").mkdir(parents=True)
        for merged in ("bin", "sbin", "lib"):  # A real directory would hide the host's symbolic link.
            (files / "usr" / merged).mkdir()
            (files / merged).symlink_to(f"usr/{merged}")
        for package in work.glob("*.deb"):
            unpack = 'dpkg-deb --fsys-tarfile "$0" | tar --extract --keep-directory-symlink'
            _output("sh", "-c", unpack, str(package), within=files)
        _output("depmod", "--basedir", str(files), _version(files))
        files.rename(added)


def _unpack(packed: Path, kernel: Path) -> None:
    """Decompress the kernel in advance, which saves several seconds on each emulated boot."""
    data = packed.read_bytes()
    begun = kernel.with_suffix(".begun")
    begun.write_bytes(lzma.LZMADecompressor().decompress(data[data.index(_XZ) :]) if _XZ in data else data)
    begun.rename(kernel)


def _version(added: Path) -> str:
    (modules,) = added.glob("lib/modules/*")
    return modules.name


def _pack(ram_disk: Path, added: Path, version: str) -> None:
    asking = ("modprobe", "--dirname", str(added), "--set-version", version, "--show-depends", "--all", *_MODULES)
    modules = dict.fromkeys(line.split()[1] for line in _output(*asking).splitlines() if line.startswith("insmod "))
    with tempfile.TemporaryDirectory(dir=ram_disk.parent) as name:
        files = Path(name, "files")
        for directory in ("bin", "modules"):
            (files / directory).mkdir(parents=True)
        shutil.copy(BUSYBOX, files / "bin")
        for number, module in enumerate(modules):
            shutil.copy(module, files / f"modules/{number:02}-{Path(module).name}")
        (files / "orders").write_text(_ORDERS, encoding="utf-8")
        (files / "init").write_text(_INIT, encoding="utf-8")
        (files / "init").chmod(0o755)
        _output("sh", "-c", f"find . | {BUSYBOX} cpio -o -H newc >../packed", within=files)
        Path(name, "packed").rename(ram_disk)


def _output(*command: str, within: Path | None = None) -> str:
    done = subprocess.run(command, cwd=within, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise LabError(f"{' '.join(command)} exited with {done.returncode}: {done.stderr.strip()}")
    return done.stdout
