"""The machine's local time zone, which applies to dates without a UTC offset."""

from __future__ import annotations

import os
from datetime import UTC, datetime, timedelta, tzinfo
from importlib import import_module
from typing import cast

_SYSTEM_ZONE = "/etc/localtime"


def local_zone(name: str | None) -> tzinfo:
    """Return the time zone for a value of TZ, or the system's zone if `name` is empty.

    For an unknown name, the current UTC offset is used for all dates.
    """
    return _LocalZone(name)


def process_zone() -> tzinfo:
    """Return the process's time zone, from TZ or /etc/localtime."""
    return local_zone(os.environ.get("TZ"))


class _LocalZone(tzinfo):
    """A time zone that is loaded on first use, because most CIBs contain no dates and zoneinfo is slow to import."""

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
        # fromutc requires the datetime's tzinfo to be the converting zone itself.
        return self._found().fromutc(moment.replace(tzinfo=self._found())).replace(tzinfo=self)


def _look_up(name: str | None) -> tzinfo:
    zoneinfo = import_module("zoneinfo")
    try:
        if name:
            return cast("tzinfo", zoneinfo.ZoneInfo(name.removeprefix(":")))
        with open(_SYSTEM_ZONE, "rb") as stream:
            return cast("tzinfo", zoneinfo.ZoneInfo.from_file(stream))
    except OSError, ValueError, zoneinfo.ZoneInfoNotFoundError:
        return datetime.now(UTC).astimezone().tzinfo or UTC
