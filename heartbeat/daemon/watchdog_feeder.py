"""Arm, feed and disarm the node's watchdog, and record whether the peers rely on it for fencing.

If the daemon crashes, its watchdog and resources keep running. The peers wait for the reset and then start those
resources, so a restarted daemon must not feed the watchdog. A file in the run directory records this obligation.
"""

import asyncio
import os
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from heartbeat.config.ha_cf import HaConfig
from heartbeat.daemon.watchdog import Watchdog, arm
from heartbeat.file_changes import WatchdogNow
from heartbeat.messaging_layer import MessagingLayer
from heartbeat.protocol_timeouts import FEED_MS_MAX, feed_interval_ms
from ipc.files.directory_writer import DirectoryWriter
from ipc.log.record import Note
from ipc.system.boot_clock import boot_clock
from ipc.system.reboot import WATCHDOG_VARIABLE

_FILE = "resets-itself"
_BOOT = Path("/proc/sys/kernel/random/boot_id")
_WRITE_S = 0.1
FAILED = 0
"""Recorded in place of a timeout if the watchdog failed to reset the machine. It is then no longer used for fencing."""


class WatchdogFeeder:
    """Feeds the watchdog for as long as the membership state machine allows it."""

    def __init__(
        self, run: Path, node: MessagingLayer[Any], note: Callable[[Note], None], reboot: Callable[[str], None]
    ) -> None:
        self._run, self._node, self._note, self._reboot = run, node, note, reboot
        self._watchdog: Watchdog | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._unfed = False
        self._writer = DirectoryWriter(run, _WRITE_S)
        self.resets_after_ms = 0
        """The timeout after which the watchdog is certain to reset the machine, or 0."""

    @property
    def is_armed(self) -> bool:
        """Whether a device is open."""
        return self._watchdog is not None

    def now(self) -> WatchdogNow:
        """Return the state of watchdog fencing on this node."""
        return self._node.watchdog_now(self.resets_after_ms, self._watchdog.longest_ms if self._watchdog else 0)

    async def await_promised_reset(self) -> None:
        """At startup, check whether the previous daemon crashed while the peers relied on watchdog fencing.

        If so, wait for the watchdog to reset this machine. The peers assume that the reset happens, so feeding the
        watchdog again could leave resources running on two nodes.
        """
        time_ms = load_reset_promise(self._run)
        if not time_ms:
            return
        text = (
            "The previous heartbeat daemon crashed, and the other nodes expect this node to reset. Waiting "
            f"{time_ms} ms for the watchdog"
        )
        self._note(Note("critical", "watchdog.awaited", text))
        await asyncio.sleep((time_ms + FEED_MS_MAX) / 1000)
        text = "The watchdog did not reset this machine and will no longer be used for fencing"
        self._note(Note("error", "watchdog.broken", text))
        save_reset_promise(self._run, FAILED)

    def arm(self, config: HaConfig, *, is_machine: bool) -> None:
        """Arm the watchdog that ha.cf configures. If that fails, continue without it, as classic Heartbeat does."""
        device = config.watchdog
        if device is None:
            return
        if not is_machine:
            self._note(Note("warning", "watchdog.shared", f"{device} is not armed: several nodes share this machine"))
            return
        self._watchdog, notes = arm(device, self._node.silence_ms, self._node.takeover_ms)
        for note in notes:
            self._note(note)
        if self._watchdog is None:
            return
        os.environ[WATCHDOG_VARIABLE] = device  # for the children
        if load_reset_promise(self._run) != FAILED:
            self.resets_after_ms = self._watchdog.resets_after_ms
        self._feed(self._watchdog)

    def promise(self, *, given: bool) -> None:
        """Save, in the run directory, whether the peers rely on this node's watchdog to fence it.

        A restarted daemon reads this record.
        """
        self._record(self.resets_after_ms if given else None)

    def _record(self, timeout_ms: int | None) -> None:
        """Save or clear the promised timeout. A bad run directory must not interrupt heartbeats or the feeding."""
        try:
            if timeout_ms is None:
                self._writer.write(_FILE, partial(clear_reset_promise, self._run))
            else:
                self._writer.write(_FILE, partial(save_reset_promise, self._run, timeout_ms))
        except OSError as error:
            text = (
                f"Cannot write {self._run / _FILE}: {error.strerror}. If the heartbeat daemon crashes, reboot the "
                "machine instead of restarting the daemon"
            )
            self._note(Note("error", "watchdog.not_saved", text))

    def node_left(self) -> None:
        """Disarm the watchdog after this node has left the cluster cleanly.

        Keep it armed if the peers still rely on it to fence this node.
        """
        if self._watchdog is None:
            return
        if self._node.keeps_watchdog:
            left, awaited = ", ".join(self._node.left_running), ", ".join(self._node.awaited)
            what = f"{left} is still running here" if left else f"{awaited} may still migrate here"
            text = (
                "The watchdog will reset this machine. The other nodes rely on this reset for fencing, "
                f"and they do not know that {what}"
            )
            self._note(Note("critical", "watchdog.kept", text))
        else:
            self._watchdog.disarm()
            self._watchdog = None
            if self._node.resets_itself:
                self._record(None)
        self.close()

    def close(self) -> None:
        """Stop feeding and close the watchdog. If it is still armed, it resets the machine."""
        if self._timer is not None:
            self._timer.cancel()
        if self._watchdog is not None:
            self._watchdog.abandon()
            self._watchdog = None

    def _feed(self, watchdog: Watchdog) -> None:
        before = boot_clock()
        may_feed = self._node.may_feed_watchdog(before)
        if not may_feed and not self._unfed:
            text = (
                "No longer feeding the watchdog: this node has lost contact with the majority, which may "
                "start its resources"
            )
            self._note(Note("error", "watchdog.unfed", text))
        self._unfed = not may_feed
        try:
            if may_feed:
                watchdog.feed()
                self._retime(watchdog)
        except OSError as error:
            self._note(
                Note("error", "watchdog.failed", f"Cannot feed the watchdog {watchdog.device}: {error.strerror}")
            )
        after = boot_clock()
        if may_feed and after - before > FEED_MS_MAX and not self._node.may_feed_watchdog(after):
            self._reboot(
                "the heartbeat daemon was paused while feeding the watchdog, and the other nodes may "
                "have begun a failover"
            )
        interval_s = feed_interval_ms(self.resets_after_ms) / 1000
        self._timer = asyncio.get_running_loop().call_later(interval_s, self._feed, watchdog)

    def _retime(self, watchdog: Watchdog) -> None:
        """Set the watchdog timeout that the membership state machine requests.

        This also feeds the device. Raises OSError.
        """
        if not (due_ms := self._node.watchdog_timeout_due()):
            return
        before_ms = self.resets_after_ms
        announced_ms = max(before_ms, due_ms)
        if self._node.resets_itself:
            self._record(announced_ms)
        timeout_ms = (watchdog.set_timeout(due_ms // 1000) or 0) * 1000
        if self._node.resets_itself and timeout_ms > announced_ms:
            # The driver has rounded up, and the peers must learn of that timeout first.
            watchdog.set_timeout(before_ms // 1000)
            self.resets_after_ms = watchdog.resets_after_ms
            self._node.watchdog_set(self.resets_after_ms, offered_ms=timeout_ms)
            return
        self.resets_after_ms = timeout_ms if before_ms else 0
        self._node.watchdog_set(self.resets_after_ms)
        text = f"The timeout of the watchdog {watchdog.device} is {timeout_ms // 1000} s"
        if timeout_ms >= due_ms:
            self._note(Note("notice", "watchdog.retimed", text))
        else:
            text += f" and cannot be set to {due_ms // 1000} s. Watchdog fencing does not work for this node"
            self._note(Note("warning", "watchdog.outdated", text))


def save_reset_promise(run: Path, watchdog_ms: int) -> None:
    """Record that the peers rely on this node's watchdog for fencing.

    They expect the machine to reset once the watchdog has not been fed for `watchdog_ms`. Raises OSError.
    """
    (run / _FILE).write_text(f"{_BOOT.read_text(encoding='ascii').strip()} {watchdog_ms}\n", encoding="ascii")


def clear_reset_promise(run: Path) -> None:
    """Delete the record that the peers rely on a watchdog reset."""
    (run / _FILE).unlink(missing_ok=True)


def load_reset_promise(run: Path) -> int | None:
    """Return the watchdog timeout, in ms, after which the peers expect this node to reset itself.

    Return FAILED if the watchdog failed to reset the machine, or None if nothing was recorded during this boot.
    """
    try:
        boot, _, time = (run / _FILE).read_text(encoding="ascii").partition(" ")
        return int(time) if boot == _BOOT.read_text(encoding="ascii").strip() else None
    except OSError, ValueError:
        return None
