"""A QEMU machine and its network. After a reset or reboot, the machine boots again from its own disk."""

import contextlib
import itertools
import re
import signal
import socket
import subprocess
import threading
import uuid
from collections.abc import Mapping
from functools import cache
from pathlib import Path

from lab.namespaces.node import HANGS_S, LabError
from tests.lab.qemu import tearing
from tests.lab.qemu.system import QEMU, System

NETWORK = "192.0.2."
SYSTEMD = "/lib/systemd/systemd"
NO_SYSTEMD = "/bin/sleep infinity"
"""An init process for a machine that only runs commands. It boots much faster than systemd."""
SLOW_S = 2 * HANGS_S
"""The time after which a boot or a command is considered hung."""
RESET = -1
"""The exit code of a command whose machine went down while it ran."""
SLOWED = 6
"""The factor by which the guests' clocks are slowed, by giving their kernels a false TSC frequency.

This lets agents and watchdogs use realistic timeouts.
"""
_MEMORY_MB = 1024
_DISK_SIZE = "2G"
_KERNEL_OPTIONS = (
    "console=ttyS0 quiet panic=1 mitigations=off init_on_alloc=0 apparmor=0 audit=0 no_timer_check cryptomgr.notests"
)
_LOGIN = "export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8; cd"


# The emulated network carries Ethernet frames as datagrams between Unix sockets.


_FRAME_MAX = 65536
_FULL_S = 0.2
"""A frame is dropped if its receiver does not accept it within this time."""


class Hub:
    """A virtual switch that forwards each frame by MAC address, or floods it if the address is unknown."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.bind(str(path))
        self._socket.settimeout(_FULL_S)
        self._plugged: dict[str, bytes] = {}
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._serve, name="hub", daemon=True)
        self._thread.start()

    def plug(self, cable: Path, hardware_address: str) -> None:
        """Connect the machine whose socket is `cable`."""
        self._plugged[str(cable)] = bytes.fromhex(hardware_address.replace(":", ""))

    def unplug(self, cable: Path) -> None:
        """Disconnect the machine whose socket is `cable`."""
        self._plugged.pop(str(cable), None)

    def close(self) -> None:
        """Stop forwarding frames."""
        self._closing.set()
        self._thread.join()
        self._socket.close()

    def _serve(self) -> None:
        while not self._closing.is_set():
            try:
                frame, sender = self._socket.recvfrom(_FRAME_MAX)
            except TimeoutError:
                continue
            others = dict(self._plugged)
            if others.pop(sender, None) is None:
                continue
            for cable in [cable for cable, address in others.items() if address == frame[:6]] or others:
                with contextlib.suppress(OSError):  # The machine is off.
                    self._socket.sendto(frame, cable)


class EmulatedMachine:
    """A QEMU machine that mounts the lab's directory at /lab.

    The files in `first` are copied into its root file system at the first boot.
    """

    def __init__(self, lab: Path, name: str, number: int, system: System, hub: Hub, program: str = SYSTEMD) -> None:
        """Prepare a machine. `number` is the last octet of its IP address, and `program` is its init process."""
        self.name = name
        self.address = f"{NETWORK}{number}"
        self.directory = lab / name
        self.files = self.directory / "own/files"
        """The upper layer of the root overlay. Use it for large trees, because they are not copied at boot."""
        self.first = self.directory / "own/first"
        self.disks: dict[str, Path] = {}
        """Additional disks, which appear as /dev/disk/by-id/virtio-NAME. Machines may share them."""
        self.logs: dict[str, Path] = {}
        """For each logged disk, an initially empty file that records all writes and flushes."""
        self.boots = 0
        """The number of completed boots."""
        self._system, self._hub, self._program = system, hub, program
        self._hardware_address = f"52:54:00:00:00:{number:02x}"
        self._qemu: subprocess.Popen[str] | None = None
        self._numbers = itertools.count(1)
        self._codes: dict[str, int] = {}
        self._news = threading.Condition()
        for directory in (self.files, self.first, self.directory / "own/work", self.directory / "orders"):
            directory.mkdir(parents=True)
        self.write({"/etc/hostname": f"{name}\n", "/etc/machine-id": f"{uuid.uuid4().hex}\n", "/etc/fstab": ""})
        self.write({"/etc/resolv.conf": ""})

    def write(self, files: Mapping[str, str], mode: int = 0o644) -> None:
        """Add files to the machine before its first boot."""
        for name, text in files.items():
            path = self.first / name.lstrip("/")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
            path.chmod(mode)

    def power_on(self) -> None:
        """Start QEMU. It runs until `power_cut` is called or the calling thread ends."""
        disk = self.directory / "disk"
        if not disk.exists():
            making = ["mkfs.ext4", "-q", "-E", "lazy_itable_init=0", "-d", str(self.directory / "own")]
            subprocess.run([*making, str(disk), _DISK_SIZE], capture_output=True, check=True)
        self._cable.unlink(missing_ok=True)
        self.plug()
        with (self.directory / "console").open("ab") as console:
            self._qemu = subprocess.Popen(
                self._command(disk),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=console,
                text=True,
                start_new_session=True,
            )
        threading.Thread(target=self._listen, args=(self._qemu,), name=self.name, daemon=True).start()

    def power_cut(self) -> None:
        """Kill QEMU. Data that the guest has not written to its disks is lost."""
        if self._qemu is not None:
            self._qemu.kill()
            self._qemu.wait()

    def freeze(self) -> None:
        """Suspend QEMU until the machine's power is cut."""
        assert self._qemu is not None
        self._qemu.send_signal(signal.SIGSTOP)

    def plug(self) -> None:
        """Connect the network cable."""
        self._hub.plug(self._cable, self._hardware_address)

    def unplug(self) -> None:
        """Disconnect the network cable."""
        self._hub.unplug(self._cable)

    def wait_boot(self, number: int) -> None:
        """Wait until the machine has booted `number` times. Raises LabError."""
        with self._news:
            self._news.wait_for(lambda: self.boots >= number or not self.is_on, SLOW_S)
        if self.boots < number:
            raise LabError(f"{self.name} failed to boot:\n{self.console()}")

    def run(self, script: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a shell script as root without checking its exit code. Raises LabError on timeout."""
        assert self._qemu is not None
        assert self._qemu.stdin is not None
        order = self.directory / f"orders/{next(self._numbers)}"
        inside = f"/lab/{order.relative_to(self.directory.parent)}"
        for suffix, text in {"": f"{_LOGIN}\n{script}\n", ".in": stdin, ".out": "", ".err": ""}.items():
            order.with_suffix(suffix).write_text(text, encoding="utf-8")
        with self._news:
            boots = self.boots
            self._qemu.stdin.write(f"{inside}\n")
            self._qemu.stdin.flush()
            if not self._news.wait_for(lambda: inside in self._codes or self.boots > boots or not self.is_on, SLOW_S):
                raise LabError(f"{self.name}: command timed out: {script}\n{self.console()}")
        out, err = (order.with_suffix(suffix).read_text("utf-8", "replace") for suffix in (".out", ".err"))
        return subprocess.CompletedProcess(script, self._codes.pop(inside, RESET), out, err)

    def console(self) -> str:
        """Return the end of the kernel's console output."""
        return (self.directory / "console").read_text("utf-8", "replace")[-4000:]

    @property
    def is_on(self) -> bool:
        """Whether the machine is powered on."""
        return self._qemu is not None and self._qemu.poll() is None

    @property
    def _cable(self) -> Path:
        return self.directory / "cable"

    def _listen(self, qemu: subprocess.Popen[str]) -> None:
        with qemu:
            for line in qemu.stdout or ():
                with self._news:
                    match line.split():
                        case [*_, "booted"]:
                            self.boots += 1
                        case ["done", order, code] if code.isdigit():
                            self._codes[order] = int(code)
                    self._news.notify_all()
        with self._news:
            self._news.notify_all()

    def _command(self, disk: Path) -> list[str]:
        clock = f"clocksource=tsc tsc=reliable tsc_early_khz={SLOWED * _frequency_khz()}"
        told = f'name={self.name} address={self.address}/24 program="{self._program}"'
        cable = f"local.type=unix,local.path={self._cable},remote.type=unix,remote.path={self._hub.path}"
        command = [
            "setpriv", "--pdeathsig", "KILL", QEMU, "-nodefaults", "-display", "none", "-accel", "tcg",
            "-m", str(_MEMORY_MB), "-kernel", str(self._system.kernel), "-initrd", str(self._system.ram_disk),
            "-append", f"{_KERNEL_OPTIONS} {clock} {told}",
            "-chardev", f"file,id=console,path={self.directory}/console,append=on", "-serial", "chardev:console",
            "-serial", "stdio", "-device", "virtio-rng-pci",
            "-netdev", f"dgram,id=cable,{cable}",
            "-device", f"virtio-net-pci,netdev=cable,mac={self._hardware_address},romfile=",
        ]  # fmt: skip
        shares = {"host": "/,readonly=on", "added": f"{self._system.added},readonly=on", "lab": self.directory.parent}
        for tag, path in shares.items():
            command += ["-virtfs", f"local,mount_tag={tag},security_model=none,multidevs=remap,path={path}"]
        for name, file in {"own": disk, **self.disks}.items():
            plain = f"file={file},format=raw,cache=unsafe,file.locking=off"
            drive = tearing.drive(file, self.logs[name]) if name in self.logs else plain
            command += ["-drive", f"id={name},if=none,{drive}"]
            command += ["-device", f"virtio-blk-pci,drive={name},serial={name}"]
        return command


@cache
def _frequency_khz() -> int:
    """Return the approximate frequency of the host's time stamp counter, which the guests also read."""
    found = re.search(r"^cpu MHz\s*: (\d+)", Path("/proc/cpuinfo").read_text(encoding="utf-8"), re.MULTILINE)
    return 1000 * int(found[1] if found else 2500)
