"""Health findings about fencing through BMCs. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from cib.document import Document
from crmd.recorded.fencer_adapter import bmc_faults
from manage.configuration.checks.bmc_ownership_check import remedy_for
from manage.health.findings.health_finding import WRONG, Finding


def about_bmc_ownership(document: Document) -> Iterator[Finding]:
    """Yield a critical finding for each device that is not used because it could reset the wrong node."""
    for fault in bmc_faults(document):
        name = fault.device.id
        yield Finding.of(
            WRONG,
            "fencing.bmc-ownership",
            f"{name} is not used for fencing, because it could reset the wrong node",
            fault.cause,
            remedy=remedy_for(fault),
            resources=(name,),
        )
