"""Reports the fence devices that break the rule of `stonith.bmc_ownership`."""

from __future__ import annotations

from cib.document import Document
from cib.tree.xml import Element
from cib.values.validation_reports import Report
from crmd.recorded.fencer_adapter import bmc_faults
from manage.common.suggested_fix import Remedy, advise
from stonith.bmc_ownership import OwnershipFault

BMC_OWNERSHIP = "fencing.bmc-ownership"


def check_bmc_ownership(document: Document) -> list[Report]:
    """Return an error for each enabled device that would use one BMC for more than one node."""
    return [Report(BMC_OWNERSHIP, "error", each.text, "primitive", each.device.id) for each in bmc_faults(document)]


def new_ownership_errors(before: Element, after: Element) -> list[Report]:
    """Return the errors of the devices that break the rule only after a change to the CIB.

    A device that broke it before is exempt, so that it can be corrected in several steps.
    """
    errors = check_bmc_ownership(Document(after))
    known = {each.device.id for each in bmc_faults(Document(before))} if errors else set()
    return [each for each in errors if each.id not in known]


def remedy_for(fault: OwnershipFault) -> Remedy:
    """Return the command that corrects a stored device."""
    name = fault.device.id
    match fault.kind:
        case "no-host-list":
            return advise(fault.correction, "crm resource param", name, "set", "pcmk_host_list", "NODE")
        case "host-check":
            return advise(fault.correction, "crm resource param", name, "delete", "pcmk_host_check")
        case _:
            return advise(fault.correction, "crm configure edit", *filter(None, (name, fault.other_device)))
