"""The D-Bus client for systemd. No other module uses D-Bus.

Signals only trigger a fresh read of the unit's properties. No change is therefore missed while the bus is down, and no
other sender can impersonate systemd.
"""

import contextlib
from collections import deque
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Any, cast

from jeepney import DBusAddress, DBusErrorResponse, MatchRule, Message, Properties, message_bus, new_method_call
from jeepney.io.blocking import DBusConnection, Proxy, open_dbus_connection
from jeepney.wrappers import unwrap_msg

from lrmd.systemd.resource_units import LOCAL_UNITS
from lrmd.systemd.unit_states import NO_OP_PROGRAMS, UnitRun, UnitState

_NAME = "org.freedesktop.systemd1"
_MANAGER = DBusAddress("/org/freedesktop/systemd1", bus_name=_NAME, interface=f"{_NAME}.Manager")
_UNIT = f"{_NAME}.Unit"
_SERVICE = f"{_NAME}.Service"
_WITH_RESULT = ("service", "socket", "mount", "automount", "timer", "path", "swap")
"""Unit types that have a `Result` property."""
_UNAVAILABLE = ("Disconnected", "NameHasNoOwner", "NoReply", "NoServer", "ServiceUnknown", "Timeout", "TimedOut")
"""D-Bus errors which indicate that systemd is temporarily unreachable."""
_ERRORS = "org.freedesktop.DBus.Error."
_REPLY_S = 25.0
"""The reply timeout, as in libdbus."""
_POLL_S = 1.0
"""The polling interval if no signal arrives."""


class BusUnavailable(ConnectionError):
    """systemd is unreachable over D-Bus, possibly only temporarily."""


class SystemdRefusal(Exception):
    """systemd rejected a request. `name` is the error name, such as `NoSuchUnit`."""

    def __init__(self, name: str, text: str) -> None:
        super().__init__(text)
        self.name = name


class Systemd:
    """A D-Bus connection to systemd. Every method may raise `BusUnavailable` or `SystemdRefusal`."""

    def __init__(self) -> None:
        with _translating_errors():
            self._connection: DBusConnection = open_dbus_connection("SYSTEM")
        self._changes: deque[Message] = deque()
        """The `PropertiesChanged` signals received since the last call to `state`."""
        self._ends: deque[Message] = deque()
        """The `JobRemoved` signals received."""

    def close(self) -> None:
        self._connection.close()

    def load(self, unit: str) -> str:
        """Return a unit's D-Bus object path. Every valid unit name has one, even without a unit file."""
        return str(self._manage("LoadUnit", "s", unit)[0])

    def load_state(self, path: str) -> str:
        """Return a unit's `LoadState`: loaded, not-found, masked, bad-setting or error."""
        return str(self._get(path, _UNIT, "LoadState"))

    def is_enabled(self, path: str) -> bool:
        """Return whether a unit is enabled to start automatically."""
        return str(self._get(path, _UNIT, "UnitFileState")).startswith("enabled")

    def name(self, path: str) -> str:
        """Return a unit's primary name, even if it was loaded through an alias."""
        return str(self._get(path, _UNIT, "Id"))

    def source(self, path: str) -> str:
        """Return the file from which a unit was generated, or an empty string."""
        return str(self._get(path, _UNIT, "SourcePath"))

    def related(self, path: str, *dependencies: str) -> list[str]:
        """Return the units in any of a unit's dependency lists, such as `Wants`."""
        found: set[str] = set()
        for name in dependencies:
            try:
                found.update(self._names(path, name))
            except SystemdRefusal as error:
                if error.name != "UnknownProperty":  # Older versions of systemd lack `Upholds`.
                    raise
        return sorted(each for each in found if "@." not in each)  # A template cannot be loaded.

    def is_umbrella(self, path: str, unit: str) -> bool:
        """Return whether a unit only groups other units, as a target or a service that runs `true` does."""
        if unit.endswith(".service"):
            programs = cast("list[tuple[object, ...]]", self._get(path, _SERVICE, "ExecStart"))
            if any(program[0] not in NO_OP_PROGRAMS for program in programs):
                return False
        return unit.endswith((".service", ".target")) and self.load_state(path) == "loaded"

    def is_infrastructure(self, path: str) -> bool:
        """Return whether a unit belongs to the early boot, or is a synchronisation point such as time-sync.target."""
        return not self._get(path, _UNIT, "DefaultDependencies") or bool(self._get(path, _UNIT, "RefuseManualStart"))

    def is_local(self, path: str) -> bool:
        """Return whether the administrator, rather than a package, has provided a unit's file."""
        return str(self._get(path, _UNIT, "FragmentPath")).startswith(LOCAL_UNITS)

    def ends_by_itself(self, path: str, unit: str) -> bool:
        """Return whether a unit is a oneshot service that does not stay active."""
        if not unit.endswith(".service"):
            return False
        return self._get(path, _SERVICE, "Type") == "oneshot" and not self._get(path, _SERVICE, "RemainAfterExit")

    def accepts_connections(self, path: str, unit: str) -> bool:
        """Return whether a unit is a socket that starts a service instance for each connection."""
        return unit.endswith(".socket") and bool(self._get(path, f"{_NAME}.Socket", "Accept"))

    def instances(self, template: str) -> list[str]:
        """Return the loaded services whose names begin with `template`, such as `echo@`, unless they have failed."""
        listed = self._manage("ListUnitsByPatterns", "asas", [], [f"{template}*.service"])[0]
        return [str(name) for name, _, _, active, *_ in listed if active != "failed"]

    def latest_run(self, path: str, unit: str) -> UnitRun:
        """Return a service's latest run. For other units, the result is constant."""
        if not unit.endswith(".service"):
            return UnitRun()
        started_us = cast("int", self._get(path, _UNIT, "InactiveExitTimestampMonotonic"))
        return UnitRun(cast("int", self._get(path, _SERVICE, "NRestarts")), started_us)

    def leaves_processes(self, path: str, unit: str) -> bool:
        """Return whether a service's settings let processes survive its stop."""
        if not unit.endswith(".service"):
            return False
        kill_mode, sends_sigkill = (self._get(path, _SERVICE, name) for name in ("KillMode", "SendSIGKILL"))
        return kill_mode in ("process", "none") or not sends_sigkill

    @cached_property
    def root_cgroup(self) -> str:
        """The cgroup below which systemd keeps its units. It is empty except in some containers."""
        return str(self._get(_MANAGER.object_path, f"{_NAME}.Manager", "ControlGroup"))

    def main_pid(self, path: str, unit: str) -> int:
        """Return the pid of a service's main process, or 0 if the unit has none."""
        return cast("int", self._get(path, _SERVICE, "MainPID")) if unit.endswith(".service") else 0

    def time_limits(self, path: str, unit: str) -> tuple[int, int, int]:
        """Return a unit's start and stop timeouts in microseconds, and the number of phases of its stop."""
        kind = unit.rpartition(".")[2]
        if kind == "service":
            start, stop = (cast("int", self._get(path, _SERVICE, f"Timeout{each}USec")) for each in ("Start", "Stop"))
            return start, stop, 1 + sum(bool(self._get(path, _SERVICE, each)) for each in ("ExecStop", "ExecStopPost"))
        if kind in ("mount", "socket", "swap"):
            both = cast("int", self._get(path, f"{_NAME}.{kind.capitalize()}", "TimeoutUSec"))
            return both, both, 1
        manager = (_MANAGER.object_path, f"{_NAME}.Manager")  # A target waits for units, which have these defaults.
        start, stop = (cast("int", self._get(*manager, f"DefaultTimeout{each}USec")) for each in ("Start", "Stop"))
        return start, stop, 1

    def is_outdated(self, path: str) -> bool:
        """Return whether a unit's files have changed since systemd loaded them."""
        return bool(self._get(path, _UNIT, "NeedDaemonReload"))

    def drop_ins(self, path: str) -> list[str]:
        """Return the drop-in files that systemd has loaded for a unit."""
        return self._names(path, "DropInPaths")

    def is_being_changed(self, unit: str) -> bool:
        """Return whether a unit has a pending job."""
        return self._has_job(self.load(unit))

    def state(self, path: str, unit: str) -> UnitState:
        """Return a unit's current state, including its result if it is inactive or failed."""
        self._changes.clear()  # Only later signals can indicate a change from this state.
        # Read the job first. If it has finished, the state read next includes its effect.
        has_job = self._has_job(path)
        active = str(self._get(path, _UNIT, "ActiveState"))
        sub = str(self._get(path, _UNIT, "SubState"))
        if sub == "exited":
            return UnitState(active, sub, has_job, is_remnant=not self._get(path, _SERVICE, "RemainAfterExit"))
        if has_job or active not in ("inactive", "failed"):
            return UnitState(active, sub, has_job)
        result = self._result(path, unit.rpartition(".")[2])
        tried = self._get(path, _UNIT, "ConditionTimestampMonotonic") != 0
        is_met = all(self._get(path, _UNIT, name) for name in ("ConditionResult", "AssertResult")) if tried else True
        return UnitState(active, sub, has_job, result, is_met)

    def enqueue_job(self, method: str, unit: str) -> str:
        """Queue a job such as `StartUnit` or `StopUnit`, replacing conflicting jobs, and return its path."""
        return str(self._manage(method, "ss", unit, "replace")[0])

    def can_reload(self, path: str) -> bool:
        return bool(self._get(path, _UNIT, "CanReload"))

    def reload_unit(self, unit: str) -> str:
        """Queue a reload job and return its path. It neither starts the unit nor cancels a pending stop."""
        return str(self._manage("ReloadUnit", "ss", unit, "fail")[0])

    def ref_unit(self, unit: str) -> None:
        """Prevent systemd from unloading a unit, and so losing its result, while this connection is open."""
        self._manage("RefUnit", "s", unit)

    def reset_failed(self, unit: str) -> None:
        """Reset a unit's failed state and its start rate limit."""
        self._manage("ResetFailedUnit", "s", unit)

    def reload(self) -> None:
        """Reload all unit files, like `systemctl daemon-reload`."""
        self._manage("Reload")

    def subscribe(self, paths: Iterable[str]) -> None:
        """Subscribe to unit changes and finished jobs, for `wait` and `job_result`. Call this once per connection."""
        bus = Proxy(message_bus, self._connection, timeout=_REPLY_S)
        for queue, rule in (
            *((self._changes, _signal(each, "org.freedesktop.DBus.Properties", "PropertiesChanged")) for each in paths),
            (self._ends, _signal(_MANAGER.object_path, _MANAGER.interface, "JobRemoved")),
        ):
            self._connection.filter(rule, queue=queue)
            with _translating_errors():
                bus.AddMatch(rule)
        self._manage("Subscribe")

    def wait(self, limit_s: float = _POLL_S) -> None:
        """Wait until a unit may have changed since the last call to `state`."""
        with _translating_errors(), contextlib.suppress(TimeoutError):
            self._connection.recv_until_filtered(self._changes, timeout=limit_s)

    def job_result(self, job: str) -> str:
        """Return a job's result, such as `done`, `timeout` or `dependency`, or an empty string if none was received."""
        return next((str(end.body[3]) for end in self._ends if end.body[1] == job), "")

    def _names(self, path: str, name: str) -> list[str]:
        return [str(each) for each in cast("list[object]", self._get(path, _UNIT, name))]

    def _has_job(self, path: str) -> bool:
        return cast("tuple[int, str]", self._get(path, _UNIT, "Job"))[0] != 0

    def _result(self, path: str, kind: str) -> str:
        if kind not in _WITH_RESULT:
            return ""
        interface = f"{_NAME}.{kind.capitalize()}"
        result = str(self._get(path, interface, "Result"))
        status = self._get(path, interface, "ExecMainStatus") if kind == "service" else 0
        return f"{result} {status}" if status and result != "success" else result

    def _manage(self, method: str, signature: str | None = None, *values: str | list[str]) -> tuple[Any, ...]:
        return self._call(new_method_call(_MANAGER, method, signature, values))

    def _get(self, path: str, interface: str, name: str) -> object:
        of_unit = Properties(DBusAddress(path, bus_name=_NAME, interface=interface))
        ((_kind, value),) = self._call(of_unit.get(name))
        return cast("object", value)

    def _call(self, message: Message) -> tuple[Any, ...]:
        with _translating_errors():
            reply: tuple[Any, ...] = unwrap_msg(self._connection.send_and_get_reply(message, timeout=_REPLY_S))
        return reply


def _signal(path: str, interface: str, member: str) -> MatchRule:
    return MatchRule(type="signal", path=path, interface=interface, member=member)


@contextlib.contextmanager
def _translating_errors() -> Iterator[None]:
    try:
        yield
    except DBusErrorResponse as error:
        text = str(error.data[0]) if error.data else error.name
        if error.name.removeprefix(_ERRORS) in _UNAVAILABLE:
            raise BusUnavailable(text) from None
        raise SystemdRefusal(error.name.rpartition(".")[2], text) from None
    except OSError as error:  # This includes TimeoutError.
        raise BusUnavailable(str(error)) from None
