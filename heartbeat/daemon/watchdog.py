"""Access to the watchdog device, which reboots the machine unless it is written to regularly.

The event loop itself feeds the device, so a hung loop causes a reboot.
`heartbeat.protocol_timeouts.watchdog_timeout_ms` gives the timeout. A clean shutdown disarms the device with the magic
close character. After any other exit the machine reboots when the timeout expires, unless a new daemon feeds the device
first.

Sources: the kernel's Documentation/watchdog/watchdog-api.rst and drivers/watchdog/watchdog_dev.c.
"""

import array
import contextlib
import fcntl
import os
import struct
from pathlib import Path

from heartbeat.protocol_timeouts import WATCHDOG_S_MIN, watchdog_timeout_ms
from ipc.files.optional_files import text_or_empty
from ipc.log.record import Note

_SYSFS = Path("/sys")
_MISC_MAJOR = 10
_READ = 0x40000000 if os.uname().machine.startswith(("ppc", "mips", "sparc")) else 0x80000000
"""The direction bits of a reading ioctl. Source: _IOC_READ and _IOC_DIRSHIFT in each architecture's asm/ioctl.h."""
_GETSUPPORT = _READ | 0x285700
_GETTIMEOUT = _READ | 0x45707
_SETTIMEOUT = 0xC0045706
_GETPRETIMEOUT = _READ | 0x45709
_SETPRETIMEOUT = 0xC0045708
_SETTABLE, _MAGICCLOSE, _ALARMONLY = 0x0080, 0x0100, 0x0400
_INFO = struct.Struct("=II32s")


class Watchdog:
    """An open, armed watchdog device."""

    def __init__(self, device: str) -> None:
        """Open the device, which arms it. Raises OSError."""
        self.device = device
        # O_NONBLOCK prevents startup from hanging if the path is a FIFO.
        self._descriptor = os.open(device, os.O_WRONLY | os.O_CLOEXEC | os.O_NONBLOCK)
        self.feed()

    @property
    def timeout_s(self) -> int | None:
        """The watchdog timeout in seconds, or None if the device does not report it."""
        return self._ioctl(_GETTIMEOUT, 0)

    @property
    def resets_after_ms(self) -> int:
        """The watchdog's timeout in milliseconds, provided that the device is certain to reset the machine even if this
        process dies.

        Otherwise 0.
        """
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
        """Set the timeout to `wanted_s`, or to the next longer value that the driver supports.

        Return the timeout that the driver then reports, because drivers may reject or round the value.
        """
        wanted_s = max(wanted_s, WATCHDOG_S_MIN)
        before_s = self.timeout_s
        longest = wanted_s if before_s is None else max(wanted_s, before_s)
        for attempt_s in range(wanted_s, longest + 1):
            real_s = self._ioctl(_SETTIMEOUT, attempt_s)
            if real_s is not None and real_s >= WATCHDOG_S_MIN:
                break
        timeout_s = self.timeout_s
        pretimeout_s = self._ioctl(_GETPRETIMEOUT, 0)
        if timeout_s is not None and pretimeout_s and timeout_s - pretimeout_s < WATCHDOG_S_MIN:
            # The pretimeout is relative to the expiry. With the shorter timeout, it would fire between two feeds.
            self._ioctl(_SETPRETIMEOUT, 0)
        return timeout_s

    def shortcomings(self) -> list[str]:
        """Return a warning for each way in which the device does not behave like a normal watchdog."""
        found = []
        options = self._options()
        if options & _ALARMONLY:
            found.append("this watchdog only raises an alarm and does not reboot this machine")
        if options and not options & _MAGICCLOSE:
            found.append("this watchdog reboots this machine if heartbeat hangs, but not if heartbeat crashes")
        if self._attribute("nowayout") == "1":
            found.append(
                "this watchdog cannot be disarmed (nowayout), so this machine reboots even after `heartbeat stop`"
            )
        return found

    def feed(self) -> None:
        """Restart the watchdog's countdown. Raises OSError."""
        os.write(self._descriptor, b"\0")

    def disarm(self) -> None:
        """Disarm the watchdog if the device allows it, and close it."""
        with contextlib.suppress(OSError):
            os.write(self._descriptor, b"V")
        self.abandon()

    def abandon(self) -> None:
        """Close the device without disarming it, so that it reboots the machine."""
        with contextlib.suppress(OSError):
            os.close(self._descriptor)

    def _ioctl(self, request: int, value: int) -> int | None:
        """Run an ioctl with an integer argument and return the result, or None if it fails."""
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
        return text_or_empty(_SYSFS / place / name).strip()


def arm(device: str, silence_ms: int, takeover_ms: int) -> tuple[Watchdog | None, list[Note]]:
    """Open and arm a watchdog device.

    Return the Watchdog and the messages that the caller must log. If the device cannot be opened, return None in place
    of the Watchdog. The node then runs without one, as in classic Heartbeat.
    """
    try:
        watchdog = Watchdog(device)
    except OSError as error:
        text = f"The watchdog {device} is not armed: {error.strerror}. This node will not be rebooted if it hangs"
        return None, [Note("error", "watchdog.refused", text)]
    timeout_s = watchdog.set_timeout(watchdog_timeout_ms(silence_ms) // 1000)
    within = "" if timeout_s is None else f" within {timeout_s} s"
    text = f"The watchdog {device} is armed: it reboots this machine{within} when this process hangs or dies"
    notes = [Note("notice", "watchdog.armed", text)]
    taken_over_s = watchdog_timeout_ms(takeover_ms) // 1000
    if timeout_s is not None and timeout_s > taken_over_s:
        text = (
            f"The watchdog {device} has a minimum timeout of {timeout_s} s, but without fencing, "
            f"failover begins after {taken_over_s} s. Resources could run on two nodes in between. "
            f"Configure fencing, or increase deadtime plus stop-grace to {timeout_s} s"
        )
        notes.append(Note("error", "watchdog.too_slow", text))
    notes += [
        Note("warning", "watchdog.shortcoming", f"The watchdog {device}: {each}") for each in watchdog.shortcomings()
    ]
    return watchdog, notes
