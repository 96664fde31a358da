"""systemd over the system bus: the only module that knows how D-Bus is spoken.

Nobody rests on a signal: it says when to look again, and what is looked at are properties. So nothing is missed when
the bus was away, and no other sender can pass for systemd.
"""

import contextlib
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any, cast

from jeepney import DBusAddress, DBusErrorResponse, MatchRule, Message, Properties, message_bus, new_method_call
from jeepney.io.blocking import DBusConnection, Proxy, open_dbus_connection
from jeepney.wrappers import unwrap_msg

from lrmd.systemd.states import NOTHING, UnitState

_NAME = "org.freedesktop.systemd1"
_MANAGER = DBusAddress("/org/freedesktop/systemd1", bus_name=_NAME, interface=f"{_NAME}.Manager")
_UNIT = f"{_NAME}.Unit"
_SERVICE = f"{_NAME}.Service"
_WITH_RESULT = ("service", "socket", "mount", "automount", "timer", "path", "swap")
"""Kinds of units that say how they ended."""
_AWAY = ("Disconnected", "NameHasNoOwner", "NoReply", "NoServer", "ServiceUnknown", "Timeout", "TimedOut")
"""Errors of the bus that say that systemd can't be asked now."""
_ERRORS = "org.freedesktop.DBus.Error."
_REPLY_S = 25.0
"""As libdbus waits for an answer."""
_LOOK_AGAIN_S = 1.0
"""At the latest, even if no signal comes."""


class BusAway(ConnectionError):
    """systemd can't be asked now; that may pass."""


class SystemdRefusal(Exception):
    """systemd does not do it; `name` is that of the error, such as `NoSuchUnit`."""

    def __init__(self, name: str, text: str) -> None:
        super().__init__(text)
        self.name = name


class Systemd:
    """A connection to the service manager of this machine. Every call may raise BusAway and Refused."""

    def __init__(self) -> None:
        """Connect."""
        with _as_away():
            self._connection: DBusConnection = open_dbus_connection("SYSTEM")
        self._changes: deque[Message] = deque()
        """Signals since the last look at the unit that is followed."""
        self._ends: deque[Message] = deque()
        """Those of jobs that have ended."""

    def close(self) -> None:
        """Hang up."""
        self._connection.close()

    def load(self, unit: str) -> str:
        """Return the path of a unit's object. There is one for every name that a unit can have."""
        return str(self._manage("LoadUnit", "s", unit)[0])

    def load_state(self, path: str) -> str:
        """`loaded`, `not-found`, `masked`, `bad-setting`, `error`."""
        return str(self._get(path, _UNIT, "LoadState"))

    def is_enabled(self, path: str) -> bool:
        """Whether its file has been linked into what starts by itself."""
        return str(self._get(path, _UNIT, "UnitFileState")).startswith("enabled")

    def name(self, path: str) -> str:
        """The unit's own name, by whichever it was loaded."""
        return str(self._get(path, _UNIT, "Id"))

    def source(self, path: str) -> str:
        """The file that the unit was generated from; empty for most."""
        return str(self._get(path, _UNIT, "SourcePath"))

    def parts(self, path: str, unit: str) -> list[str]:
        """The units that are stopped with a service which runs nothing itself; none for every other unit."""
        if not unit.endswith(".service"):
            return []
        programs = cast("list[tuple[object, ...]]", self._get(path, _SERVICE, "ExecStart"))
        if any(program[0] not in NOTHING for program in programs):
            return []
        return sorted({*self._names(path, "ConsistsOf"), *self._names(path, "BoundBy")})

    def lasting(self, path: str, parts: Iterable[str]) -> list[str]:
        """Those of its parts that are started with a unit and are meant to stay."""
        started = {*self._names(path, "Wants"), *self._names(path, "Requires")}
        return [each for each in parts if each in started and not self._ends_by_itself(each)]

    def is_outdated(self, path: str) -> bool:
        """Whether files that systemd knows of this unit have changed since it read them."""
        return bool(self._get(path, _UNIT, "NeedDaemonReload"))

    def drop_ins(self, path: str) -> list[str]:
        """The files with additions to the unit that systemd has read."""
        return self._names(path, "DropInPaths")

    def is_being_changed(self, unit: str) -> bool:
        """Whether something is ordered for a unit and not done yet."""
        return self._has_job(self.load(unit))

    def state(self, path: str, unit: str) -> UnitState:
        """What it is doing; how it ended only where it has ended."""
        self._changes.clear()  # what comes from here on may be news to who gets this
        # The job comes first: what it was to bring about is there when it has ended.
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

    def order(self, method: str, unit: str) -> str:
        """Have a unit started or stopped (`StartUnit`, `StopUnit`, …), whatever else was ordered; returns the job."""
        return str(self._manage(method, "ss", unit, "replace")[0])

    def remember(self, unit: str) -> None:
        """Keep systemd from forgetting, before this connection ends, what became of a unit that is not needed."""
        self._manage("RefUnit", "s", unit)

    def forget_failure(self, unit: str) -> None:
        """Forget that it has failed, and how often it was started lately."""
        self._manage("ResetFailedUnit", "s", unit)

    def reload(self) -> None:
        """Have all unit files read again."""
        self._manage("Reload")

    def follow(self, paths: Iterable[str]) -> None:
        """Have changes of units and ends of jobs told, for `wait` and `job_result`; once for a connection."""
        bus = Proxy(message_bus, self._connection, timeout=_REPLY_S)
        for queue, rule in (
            *((self._changes, _signal(each, "org.freedesktop.DBus.Properties", "PropertiesChanged")) for each in paths),
            (self._ends, _signal(_MANAGER.object_path, _MANAGER.interface, "JobRemoved")),
        ):
            self._connection.filter(rule, queue=queue)
            with _as_away():
                bus.AddMatch(rule)
        self._manage("Subscribe")

    def wait(self) -> None:
        """Return when the unit may have changed since `state` was asked."""
        with _as_away(), contextlib.suppress(TimeoutError):
            self._connection.recv_until_filtered(self._changes, timeout=_LOOK_AGAIN_S)

    def job_result(self, job: str) -> str:
        """How this job has ended: `done`, `canceled`, `timeout`, `failed`, `dependency` …; empty where nobody told."""
        return next((str(end.body[3]) for end in self._ends if end.body[1] == job), "")

    def _names(self, path: str, name: str) -> list[str]:
        return [str(each) for each in cast("list[object]", self._get(path, _UNIT, name))]

    def _ends_by_itself(self, unit: str) -> bool:
        if not unit.endswith(".service"):
            return False
        path = self.load(unit)
        return self._get(path, _SERVICE, "Type") == "oneshot" and not self._get(path, _SERVICE, "RemainAfterExit")

    def _has_job(self, path: str) -> bool:
        return cast("tuple[int, str]", self._get(path, _UNIT, "Job"))[0] != 0

    def _result(self, path: str, kind: str) -> str:
        if kind not in _WITH_RESULT:
            return ""
        interface = f"{_NAME}.{kind.capitalize()}"
        result = str(self._get(path, interface, "Result"))
        status = self._get(path, interface, "ExecMainStatus") if kind == "service" else 0
        return f"{result} {status}" if status and result != "success" else result

    def _manage(self, method: str, signature: str | None = None, *values: str) -> tuple[Any, ...]:
        return self._ask(new_method_call(_MANAGER, method, signature, values))

    def _get(self, path: str, interface: str, name: str) -> object:
        of_unit = Properties(DBusAddress(path, bus_name=_NAME, interface=interface))
        ((_kind, value),) = self._ask(of_unit.get(name))
        return cast("object", value)

    def _ask(self, message: Message) -> tuple[Any, ...]:
        with _as_away():
            reply: tuple[Any, ...] = unwrap_msg(self._connection.send_and_get_reply(message, timeout=_REPLY_S))
        return reply


def _signal(path: str, interface: str, member: str) -> MatchRule:
    return MatchRule(type="signal", path=path, interface=interface, member=member)


@contextlib.contextmanager
def _as_away() -> Iterator[None]:
    try:
        yield
    except DBusErrorResponse as error:
        text = str(error.data[0]) if error.data else error.name
        if error.name.removeprefix(_ERRORS) in _AWAY:
            raise BusAway(text) from None
        raise SystemdRefusal(error.name.rpartition(".")[2], text) from None
    except OSError as error:  # TimeoutError is one
        raise BusAway(str(error)) from None
