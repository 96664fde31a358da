"""Stop the resources left behind by a crashed daemon, starting a replacement executor if necessary."""

import os
import subprocess
from collections.abc import Callable

import msgspec

from heartbeat.lock_file import is_locked
from heartbeat.packets import Remains
from heartbeat.supervision.emergency_stop import EmergencyStop
from ipc import entry_points
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.module_command import module_command
from ipc.supervision import OUTDATED_STATE, SELF_STOP_FINISHED, STOP_ALL_OPTION

POLL_MS = 50


class OrphanedResources:
    """Stops the resources that are left running after the heartbeat daemon has died.

    Progress is read from two files of the executor (lrmd). `lrmd.lock` is locked while the executor runs. `lrmd/order`
    lists each resource from just before its start until it has stopped successfully.
    """

    def __init__(self, directories: NodeDirectories, note: Callable[[Note], None]) -> None:
        self._directories = directories
        self._note = note
        self._stop = EmergencyStop()
        self._replacement: subprocess.Popen[bytes] | None = None

    def poll(self) -> Remains:
        """Start lrmd if it is needed to stop the resources after a daemon crash, and return the progress of
        the stops.
        """
        run = self._directories.run
        is_replaced = self._replacement is not None and self._replacement.poll() is None
        step = self._stop.next_step(
            executor_runs=is_replaced or is_locked(run / "lrmd.lock"),
            any_active=self._any_active(),
            self_stop_finished=(run / "lrmd" / SELF_STOP_FINISHED).exists(),
        )
        match step:
            case "empty" | "failed":
                return step
            case "replace":
                self._start_executor()
        return "emptying"

    def _any_active(self) -> bool:
        """Return whether the executor's list of started resources has any entries.

        If the list cannot be read or is outdated, assume that resources are active.
        """
        if (self._directories.run / "lrmd" / OUTDATED_STATE).exists():
            return True
        try:
            content = (self._directories.run / "lrmd" / "order").read_bytes()
            return bool(msgspec.msgpack.decode(content, type=tuple[str, ...]))
        except FileNotFoundError:
            return False
        except OSError, ValueError, msgspec.MsgspecError:
            return True

    def _start_executor(self) -> None:
        self._note(Note("warning", "executor.replaced", "lrmd is not running. Starting it to stop all resources"))
        command, environment = module_command(entry_points.EXECUTOR)
        try:
            self._replacement = subprocess.Popen(
                [*command, STOP_ALL_OPTION],
                stdin=subprocess.DEVNULL,
                cwd="/",
                env={**os.environ, **self._directories.environment(), **environment},
                start_new_session=True,
            )
        except OSError as error:
            self._note(Note("error", "process.failed", f"lrmd cannot be started: {error.strerror}"))
