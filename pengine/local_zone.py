"""The time zone in which dates without an offset are meant: that of this machine."""

from __future__ import annotations

import os
from datetime import UTC, datetime, timedelta, tzinfo
from importlib import import_module
from typing import cast

_SYSTEM_ZONE = "/etc/localtime"


def local_zone(name: str | None) -> tzinfo:
    """Return the zone called `name` (the environment's TZ), or that of the system.

    A name that is not known is not an error: then the present offset from UTC is taken, as for every date.
    """
    return _LocalZone(name)


def zone_here() -> tzinfo:
    """The zone of this process, as the C library has it: in it people and logs of this machine mean their times."""
    return local_zone(os.environ.get("TZ"))


class _LocalZone(tzinfo):
    """Looked up with the first date that needs it: most documents have none, and zoneinfo is slow to import."""

    def __init__(self, name: str | None) -> None:
        self._name = name
        self._zone: tzinfo | None = None

    def _found(self) -> tzinfo:
        if self._zone is None:
            self._zone = _look_up(self._name)
        return self._zone

    def utcoffset(self, moment: datetime | None, /) -> timedelta | None:
        return self._found().utcoffset(moment)

    def dst(self, moment: datetime | None, /) -> timedelta | None:
        return self._found().dst(moment)

    def tzname(self, moment: datetime | None, /) -> str | None:
        return self._found().tzname(moment)

    def fromutc(self, moment: datetime, /) -> datetime:
        # Each zone converts only what is its own.
        return self._found().fromutc(moment.replace(tzinfo=self._found())).replace(tzinfo=self)


def _look_up(name: str | None) -> tzinfo:
    zoneinfo = import_module("zoneinfo")
    try:
        if name:
            return cast("tzinfo", zoneinfo.ZoneInfo(name.removeprefix(":")))
        with open(_SYSTEM_ZONE, "rb") as stream:
            return cast("tzinfo", zoneinfo.ZoneInfo.from_file(stream))
    except (OSError, ValueError, zoneinfo.ZoneInfoNotFoundError):
        return datetime.now(UTC).astimezone().tzinfo or UTC
