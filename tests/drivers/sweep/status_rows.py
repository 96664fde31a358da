"""Compares the rows of the service table with the services that really run."""

from __future__ import annotations

from cib.document import Document
from lab.simulator.world import BOOT_OFFSET_MS
from manage.state.status.display_words import shown_service
from manage.state.status.service_status import read_status_with_services
from pengine.explain.availability_types import Service
from tests.drivers.sweep.agents import Instance
from tests.drivers.sweep.case import Case
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.setups import PARENT

_INACTIVE, _UP = ("stopped", "down"), ("running", "degraded")


def check_rows(case: Case) -> None:
    """Report a row that hides an active service or its node, or that shows an inactive service as running.

    A row that admits to an unknown state must still name the last known node.
    """
    site = case.site
    console = site.console()
    if console is None or not site.has_quorum() or case.oracle.has_hidden_changes:
        return
    document = Document.from_bytes(console.core.document.to_bytes())
    is_settled = site.is_idle() and not site.actions_in_progress()
    for service in read_status_with_services(document, (BOOT_OFFSET_MS + site.world.now) // 1000).services:
        tops = (top for name in service.resources for top in site.select(f"resources/*[@id='{name}']"))
        names = [each.get("id", "") for top in tops for each in top.iter("primitive")]
        real = {name: [each for each in site.services.instances if name in each.resources] for name in names}
        # A bundle without a primitive consists of its containers.
        real = real or {service.name: [each for each in site.services.instances if each.service.startswith(PARENT)]}
        if problem := _contradiction(service, real, is_settled=is_settled):
            shown, instances = shown_service(service), [each for found in real.values() for each in found]
            row = f"'{service.name}  {shown.label}  {shown.location or '-'}'"
            case.oracle.report(Harm.WRONG_STATUS, f"the row {row} {problem}: {instances}")


def _contradiction(service: Service, real: dict[str, list[Instance]], *, is_settled: bool) -> str:
    """Describe how a row differs from the instances of each of its primitives, or return an empty string."""
    actual = service.actual
    instances = [each for found in real.values() for each in found if is_settled or each.state != "partial"]
    if instances and actual.condition in _INACTIVE:
        return "hides an active service"
    if not {each.node for each in instances} <= set(actual.nodes):
        return "omits a node"
    if not is_settled or actual.condition not in _UP:
        return ""
    if not instances or (actual.active == actual.total and not all(real.values())):
        return "shows an inactive service as running"
    if not actual.is_lost and {each.node for each in instances if each.state == "promoted"} != set(actual.promoted):
        return "names the wrong primary"
    return ""
