"""Records the ticket renewals that booth failed to write to the CIB. Source: boothd(8) and booth 1.0 to 1.2.

Booth does not repeat a failed `crm_ticket` call, and by default its next renewal coincides with the expiry. The node
that runs boothd therefore compares booth's expiry times with the CIB. A grace period would shorten `acquire-after`.
"""

from __future__ import annotations

import asyncio
import ipaddress
import re
import time
import zlib
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from cib.document import Document
from cib.requests import Request
from cib.status import tag
from cib.values.ticket_leases import BOOTH_DIRECTORY, EXPIRES, LEASE, lease_end
from crmd.messages import ApplyCib
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note

BOOTH_CLIENT = -6
"""The internal client number of the updates. Replies are dropped, because each poll repeats a missing update."""
_BOOTH = "/usr/sbin/booth"
_TICKETS = "status/tickets/ticket_state"
_POLL_MIN_S = 2.0
_POLL_MAX_S = 30.0
_ANSWER_S = 10.0
_ROUNDING_S = 2
_HELD = re.compile(r"^ticket: ([\w/.-]+), leader: (\S+), expires: ([\d-]+ [\d:]+)$", re.MULTILINE)
"""A line of `booth list`. A manual ticket and a grant that is still pending have a suffix, and do not match."""


async def record_missed_renewals(
    document: Callable[[], Document], submit: Callable[[ApplyCib], None], note: Callable[[Note], None]
) -> None:
    """Run until cancelled. Booth is queried only while a ticket has a lease, and more often near the lease's end."""
    log = RateLimitedLog(note)
    polled_at = -_POLL_MAX_S
    while True:
        await asyncio.sleep(_POLL_MIN_S)
        ends = (lease_end(dict(each.items())) for each in document().root.iterfind(_TICKETS))
        intervals = [min(_POLL_MAX_S, abs(end - time.time()) / 4) for end in ends if end is not None]
        if not intervals or time.monotonic() < polled_at + min(intervals):
            continue
        polled_at = time.monotonic()
        for path in await asyncio.to_thread(lambda: sorted(Path(BOOTH_DIRECTORY).glob("*.conf"))):
            # Booth prints local time, which is reliable only on its own node.
            if await _ask_booth("status", path) is None:
                continue
            listing = await _ask_booth("list", path)
            time.tzset()
            for ticket, request in missed_renewals(listing or "", document()):
                text = f"booth has renewed ticket {ticket}, but the CIB lacks the renewal; recording it now"
                log.log(ticket, Note("notice", "ticket.renewal_missed", text, {"ticket": ticket}))
                submit(ApplyCib(0, (request,)))


def missed_renewals(listing: str, document: Document) -> Iterator[tuple[str, Request]]:
    """Yield each ticket that this site holds for longer than the CIB shows, with the request that extends its lease.

    `listing` is the output of `booth list`. A request changes nothing if booth has written the ticket in the meantime.
    """
    states = {each.get("id"): dict(each.items()) for each in document.root.iterfind(_TICKETS)}
    for ticket, leader, expiry in _HELD.findall(listing):
        try:
            site_id = zlib.crc32(ipaddress.ip_address(leader).packed) & 0x7FFFFFFF
            # An hour that repeats when daylight saving time ends is read as the earlier one.
            new_end = int(datetime.fromisoformat(expiry).timestamp())
        except ValueError:
            continue
        state = states.get(ticket, {})
        end = lease_end(state)
        if end is not None and state.get("owner") == str(site_id) and new_end > end + _ROUNDING_S:
            unchanged = f"/cib/{_TICKETS}[@id='{ticket}'][@{EXPIRES}='{end}'][@{LEASE}='{end}']"
            xml = tag("ticket_state", [("id", ticket), (EXPIRES, str(new_end)), (LEASE, str(new_end))]) + "/>"
            yield ticket, Request("modify", xpath=unchanged, xml=xml.encode())


async def _ask_booth(command: str, configuration: Path) -> str | None:
    """Return the output of a booth command, or None if it fails or hangs."""
    try:
        process = await asyncio.create_subprocess_exec(
            _BOOTH, command, "-c", configuration, stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.DEVNULL,
        )  # fmt: skip
        try:
            output, _ = await asyncio.wait_for(process.communicate(), _ANSWER_S)
        finally:
            with suppress(ProcessLookupError):
                process.kill()
    except OSError:
        return None
    return None if process.returncode else output.decode(errors="replace")
