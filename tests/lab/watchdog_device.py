"""A mock of /dev/watchdog for a lab node, implemented with FUSE.

usage: watchdog_device.py FILE JOURNAL

The device is mounted over FILE, and the first write arms it. If no further write arrives within the timeout set by
ioctl(2), it records a power-off in JOURNAL and reboots the node. Writing V before the last close disarms it. The
message layout is from linux/fuse.h, protocol 7.31, and the requests are from linux/watchdog.h.
"""

import ctypes
import errno
import os
import select
import struct
import sys
import time

REQUEST = struct.Struct("=IIQQIIII")
ANSWER = struct.Struct("=IiQ")
IOCTL = struct.Struct("=QIIQII")
GETATTR, OPEN, WRITE, RELEASE, FLUSH, INIT, DO_IOCTL = 3, 14, 16, 18, 25, 26, 39
NO_ANSWER = {2, 36, 42}  # FORGET, INTERRUPT, BATCH_FORGET
FILE = 0o100600
ATTRIBUTES = struct.pack("=QII", 60, 0, 0) + struct.pack("=6Q10I", 1, 0, 0, 0, 0, 0, 0, 0, 0, FILE, 1, 0, 0, 0, 4096, 0)
BEGINNING = struct.pack("=IIIIHHIIHHI7I", 7, 31, 0, 0, 0, 0, 4096, 1, 0, 0, 0, *[0] * 7)
DIRECT = 1
OPENED = struct.pack("=QII", 1, DIRECT, 0)
INFORMATION = struct.pack("=II32s", 0x8180, 0, b"lab")  # WDIOF_KEEPALIVEPING, MAGICCLOSE, SETTIMEOUT
GETSUPPORT, SETTIMEOUT, GETTIMEOUT = 0, 6, 7


class Device:
    """The state of the watchdog timer."""

    def __init__(self) -> None:
        self.time_s = 60
        self.fed_at: float | None = None
        """The time of the last write, or None if the watchdog is not armed."""
        self._may_stop = False

    def answer(self, operation: int, body: bytes) -> bytes | int:
        """Return the response to a FUSE request, or an errno value."""
        if operation == WRITE:
            size = struct.unpack_from("=QQI", body)[2]
            self.fed_at, self._may_stop = time.monotonic(), body[40 : 40 + size].endswith(b"V")
            return struct.pack("=II", size, 0)
        if operation == RELEASE:
            self.fed_at = None if self._may_stop else self.fed_at
            return b""
        if operation == DO_IOCTL:
            return self._ioctl(IOCTL.unpack_from(body)[2] & 0xFF, body[IOCTL.size :])
        return {GETATTR: ATTRIBUTES, OPEN: OPENED, INIT: BEGINNING, FLUSH: b""}.get(operation, errno.ENOSYS)

    def _ioctl(self, number: int, given: bytes) -> bytes | int:
        if number == SETTIMEOUT:
            (self.time_s,) = struct.unpack("=i", given[:4])
        if number not in (GETSUPPORT, SETTIMEOUT, GETTIMEOUT):
            return errno.ENOTTY
        result = INFORMATION if number == GETSUPPORT else struct.pack("=i", self.time_s)
        return struct.pack("=iIII", 0, 0, 0, 0) + result

    @property
    def left_s(self) -> float | None:
        """The seconds until the watchdog fires, or None if it is not armed."""
        return None if self.fed_at is None else max(0.0, self.fed_at + self.time_s - time.monotonic())


FIRST_PROCESSES = 0xEFFFFFFC
"""The inode number of the initial PID namespace, where reboot(2) would reboot the host."""


def main(path: str, journal: str) -> None:
    if os.stat("/proc/self/ns/pid").st_ino == FIRST_PROCESSES:
        sys.exit("only for a node of the lab: it would reboot this machine")
    fuse = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
    libc = ctypes.CDLL(None, use_errno=True)
    options = f"fd={fuse},rootmode=100600,user_id=0,group_id=0,allow_other"
    if libc.mount(b"watchdog", os.fsencode(path), b"fuse.watchdog", 0, options.encode()) != 0:
        sys.exit(os.strerror(ctypes.get_errno()))
    device = Device()
    while True:
        if not select.select([fuse], [], [], device.left_s)[0]:
            with open(journal, "a", encoding="ascii") as stream:
                stream.write(f"{time.clock_gettime(time.CLOCK_BOOTTIME):.2f} {os.uname().nodename} - power-off\n")
            libc.reboot(0x01234567)  # in a PID namespace, this kills only the namespace's processes
        request = os.read(fuse, 1 << 20)
        _, operation, number, *_ = REQUEST.unpack_from(request)
        if operation in NO_ANSWER:
            continue
        answer = device.answer(operation, request[REQUEST.size :])
        body, error = (b"", -answer) if isinstance(answer, int) else (answer, 0)
        os.write(fuse, ANSWER.pack(ANSWER.size + len(body), error, number) + body)
        if operation == INIT:
            sys.stdout.write("ready\n")
            sys.stdout.flush()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
