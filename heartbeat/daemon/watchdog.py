"""The watchdog: a device that reboots the machine unless it is written to again and again (ha.cf: `watchdog`).

It is fed by the event loop itself, so that a loop that hangs is a reason to reboot. Its timeout comes from
`heartbeat.timing.watchdog_timeout_ms`. Left in good order, it is told that it may stop (the
letter V before it is closed). However else this process ends, the machine reboots when the device's time is over,
unless another heartbeat feeds it before.

Source: the kernel's Documentation/watchdog/watchdog-api.rst; what that leaves open, drivers/watchdog/watchdog_dev.c.
"""

import array
import contextlib
import fcntl
import os
import struct
from pathlib import Path

from heartbeat.timing import WATCHDOG_S_MIN, watchdog_timeout_ms
from ipc.note import Note

FEED_S = 0.5
"""How often it is fed."""

_SYSFS = Path("/sys")
_MISC_MAJOR = 10
_GETSUPPORT = 0x80285700
_GETTIMEOUT = 0x80045707
_SETTIMEOUT = 0xC0045706
_GETPRETIMEOUT = 0x80045709
_SETPRETIMEOUT = 0xC0045708
_SETTABLE, _MAGICCLOSE, _ALARMONLY = 0x0080, 0x0100, 0x0400
_INFO = struct.Struct("=II32s")


class Watchdog:
    """An armed device."""

    def __init__(self, device: str) -> None:
        """Opening it arms it. Raises OSError."""
        self.device = device
        # Not blocking: a FIFO that somebody laid there must not keep the messaging layer from starting.
        self._descriptor = os.open(device, os.O_WRONLY | os.O_CLOEXEC | os.O_NONBLOCK)
        self.feed()

    @property
    def timeout_s(self) -> int | None:
        """After so many seconds without food it reboots the machine; None: the device does not say."""
        return self._ask(_GETTIMEOUT, 0)

    @property
    def resets_after_ms(self) -> int:
        """After so long without food it resets the machine, whatever became of this process; 0: that is not certain."""
        options = self._options()
        certain = options & _MAGICCLOSE and not options & _ALARMONLY
        return (self.timeout_s or 0) * 1000 if certain else 0

    @property
    def longest_ms(self) -> int:
        """The longest timeout that the driver accepts, or 0 if the kernel does not report a limit."""
        if not self._options() & _SETTABLE:
            return (self.timeout_s or 0) * 1000
        limit = self._attribute("max_timeout")
        return int(limit) * 1000 if limit.isdecimal() else 0

    def set_timeout(self, wanted_s: int) -> int | None:
        """Make the time as long as wanted, or, where the driver can't do that, as little longer as it can.

        A driver may refuse to change it at all, refuse what is outside its limits, or round: so what it says
        afterwards counts, which is the result.
        """
        wanted_s = max(wanted_s, WATCHDOG_S_MIN)
        before_s = self.timeout_s
        longest = wanted_s if before_s is None else max(wanted_s, before_s)
        for attempt_s in range(wanted_s, longest + 1):
            real_s = self._ask(_SETTIMEOUT, attempt_s)
            if real_s is not None and real_s >= WATCHDOG_S_MIN:
                break
        timeout_s = self.timeout_s
        pretimeout_s = self._ask(_GETPRETIMEOUT, 0)
        if timeout_s is not None and pretimeout_s and timeout_s - pretimeout_s < WATCHDOG_S_MIN:
            # It comes so long before the end: set for a longer time, it would strike between two feeds.
            self._ask(_SETPRETIMEOUT, 0)
        return timeout_s

    def shortcomings(self) -> list[str]:
        """What this device does otherwise than people expect of a watchdog."""
        found = []
        options = self._options()
        if options & _ALARMONLY:
            found.append("it raises an alarm and does not reboot this machine")
        if options and not options & _MAGICCLOSE:
            found.append("it stops when heartbeat dies, and reboots this machine only when heartbeat hangs")
        if self._attribute("nowayout") == "1":
            found.append("it can't be stopped (nowayout): this machine reboots after `heartbeat stop`, too")
        return found

    def feed(self) -> None:
        """Put the reboot off. Raises OSError."""
        os.write(self._descriptor, b"\0")

    def disarm(self) -> None:
        """No reboot any more, as far as the device allows that."""
        with contextlib.suppress(OSError):
            os.write(self._descriptor, b"V")
        self.abandon()

    def abandon(self) -> None:
        """Close it without a word: it reboots the machine."""
        with contextlib.suppress(OSError):
            os.close(self._descriptor)

    def _ask(self, request: int, value: int) -> int | None:
        """The answer of a request that takes and gives a number; None where it is refused."""
        answer = array.array("i", [value])
        try:
            fcntl.ioctl(self._descriptor, request, answer)
        except OSError:
            return None
        return answer[0]

    def _options(self) -> int:
        info = bytearray(_INFO.size)
        try:
            fcntl.ioctl(self._descriptor, _GETSUPPORT, info)
        except OSError:
            return 0
        return int(_INFO.unpack(info)[0])

    def _attribute(self, name: str) -> str:
        """Return a sysfs attribute of the device, or an empty string. /dev/watchdog is an alias of watchdog0."""
        number = os.fstat(self._descriptor).st_rdev
        major, minor = os.major(number), os.minor(number)
        place = "class/watchdog/watchdog0" if major == _MISC_MAJOR else f"dev/char/{major}:{minor}"
        try:
            return (_SYSFS / place / name).read_text(encoding="ascii").strip()
        except (OSError, ValueError):
            return ""


def arm(device: str, silence_ms: int, takeover_ms: int) -> tuple[Watchdog | None, list[Note]]:
    """The armed device, and what people should know of it. Without it the node goes on, as the classic program does."""
    try:
        watchdog = Watchdog(device)
    except OSError as error:
        text = f"The watchdog {device} is not armed: {error.strerror}; a node that hangs is not rebooted"
        return None, [Note("error", "watchdog.refused", text)]
    timeout_s = watchdog.set_timeout(watchdog_timeout_ms(silence_ms) // 1000)
    within = "" if timeout_s is None else f" within {timeout_s} s"
    text = f"The watchdog {device} is armed: it reboots this machine{within} when this process hangs or dies"
    notes = [Note("notice", "watchdog.armed", text)]
    taken_over_s = watchdog_timeout_ms(takeover_ms) // 1000
    if timeout_s is not None and timeout_s > taken_over_s:
        text = (
            f"The watchdog {device} can't be set to less than {timeout_s} s, and without fencing the others take over "
            f"after {taken_over_s} s: what runs here can be active twice in between. Fence, or let deadtime and "
            f"stop-grace together be {timeout_s} s"
        )
        notes.append(Note("error", "watchdog.too_slow", text))
    notes += [
        Note("warning", "watchdog.shortcoming", f"The watchdog {device}: {each}") for each in watchdog.shortcomings()
    ]
    return watchdog, notes
