"""Recognises the grants and renewals of booth that are limited in time. Source: boothd(8) and booth 1.0 to 1.2."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from cib.values.scalars import interval_ms_or, is_true, leading_integer
from cib.values.ticket_leases import BOOTH_DIRECTORY, EXPIRES
from ipc.files.atomic_write import read_whole

DIRECTORY = Path(BOOTH_DIRECTORY)
_BYTES_MAX = 1 << 20
_ROUNDING_S = 2
"""The `expires` of a manual ticket is a past or the current time, which booth may have rounded up."""


def is_lease(ticket: str, written: Mapping[str, str], now: float) -> bool:
    """Return whether the attributes of one `crm_ticket` call are booth's grant or renewal of an automatic ticket."""
    if not (is_true(written.get("granted")) and "owner" in written and "term" in written):
        return False
    is_future = (leading_integer(written.get(EXPIRES)) or 0) > now + _ROUNDING_S
    return is_future and not _is_manual(ticket, written.get("booth-cfg-name"))


def _is_manual(ticket: str, configuration: str | None) -> bool:
    """Return whether booth's configuration has `mode = manual` for a ticket.

    A ticket that was switched to manual mode keeps the expiry time of its last lease, but is never renewed. Booth 1.0
    does not pass the name of its configuration, so all files that define the ticket must agree.
    """
    return _configured_modes(ticket, configuration) == {"manual"}


def is_managed_by_booth(ticket: str, attributes: Mapping[str, str]) -> bool:
    """Return whether booth has written a ticket's state, or has the ticket in its configuration on this machine."""
    return ("owner" in attributes and "term" in attributes) or bool(_configured_modes(ticket, None))


def acquire_after_ms(ticket: str) -> int | None:
    """Return how long other sites wait after a ticket's expiry, or None if booth never moves the ticket by itself."""
    automatic = (each for each in _definitions(ticket, None) if _mode(each) != "manual")
    return min((interval_ms_or(each.get("acquire-after")) for each in automatic), default=None)


def _configured_modes(ticket: str, configuration: str | None) -> set[str]:
    return set(map(_mode, _definitions(ticket, configuration)))


def _mode(settings: Mapping[str, str]) -> str:
    return settings.get("mode", "automatic").lower()


def _definitions(ticket: str, configuration: str | None) -> Iterator[dict[str, str]]:
    """Yield a ticket's settings from each of booth's files that defines the ticket."""
    for path in DIRECTORY.glob("*.conf"):
        if configuration in (None, path.stem):
            with suppress(OSError):
                tickets = _tickets(read_whole(str(path), _BYTES_MAX).decode(errors="replace"))
                if ticket in tickets:
                    yield tickets[ticket]


def _tickets(text: str) -> dict[str, dict[str, str]]:
    """Return the settings of each ticket in a booth.conf."""
    tickets, settings = dict[str, dict[str, str]](), dict[str, str]()
    for line in text.splitlines():
        key, _, value = (part.strip().strip("\"'") for part in line.partition("#")[0].partition("="))
        if key == "ticket":
            settings = tickets[value] = dict(tickets.get("__defaults__", {}))
        else:
            settings[key] = value
    return tickets
