"""The time limit of a ticket that booth has granted.

With every grant and renewal, booth writes the attributes `owner`, `term` and `expires`. `expires` alone does not prove
that the ticket is a lease. Booth also writes it for manual tickets, which never expire, and the value remains after a
grant by hand. `crm_ticket` therefore repeats the value in `LEASE` if the grant is limited in time.

The copy counts only while both values are equal, because Pacemaker renews only `expires`.
"""

from __future__ import annotations

from collections.abc import Mapping

from cib.values.scalars import is_true, leading_integer

EXPIRES, LEASE = "expires", "lease-expires"
BOOTH_AGENT = "booth-site"
BOOTH_DIRECTORY = "/etc/booth"


def lease_end(attributes: Mapping[str, str]) -> int | None:
    """Return the Unix time at which a ticket expires, or None if it is revoked or has no time limit."""
    if is_true(attributes.get("granted")) and attributes.get(LEASE) == attributes.get(EXPIRES):
        return leading_integer(attributes.get(LEASE))
    return None
