"""Where the scheduler places a resource."""

import time

from cib.document import Document
from manage.state.command_outcomes.service_states import ServiceStates
from pengine.explain.explanation_types import PartView
from pengine.explain.resource_placement import explain


def destinations_of(data: Document | bytes, resource: str) -> list[str]:
    """Return the nodes on which the scheduler would run any part of a resource."""
    found = explain(ServiceStates(data, int(time.time())).scheduled, resource)
    nodes = [part.current if part.verdict == "kept" else [part.target] for part in found.parts if _runs(part)]
    nodes += [[reason.node] for part in found.parts for reason in part.causes if reason.kind == "awaits-promotion"]
    return list(dict.fromkeys(node for each in nodes for node in each if node is not None))


def _runs(part: PartView) -> bool:
    return part.verdict not in ("stops", "stopped", "waits")
