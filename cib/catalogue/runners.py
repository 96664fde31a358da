"""What Pacekeeper can run: the one list of it, for the policy engine, the checks of a configuration and the tools.

Everything else that Pacemaker's configuration knows may stand in a document, is told of, and is left alone.
"""

from __future__ import annotations

from cib.values.element import Element
from ipc.agent_classes import RUN
from ipc.version import NAME

VERSION_ENDING = f"-{NAME}"
"""Of `dc-version`, where `cluster-infrastructure` says corosync, as it does in Pacemaker's clusters."""


def why_not_run(standard: str | None) -> str:
    """Return why nothing runs agents of this class; empty where there is a runner for them."""
    if not standard or standard in RUN:
        return ""
    return f"Pacekeeper does not run class {standard}"


def sentence(resource: str, why: str) -> str:
    """Return what people are told of a resource that is left alone."""
    return f"{resource} is not run: {why}"


def is_of_pacekeeper(root: Element) -> bool:
    """Say whether a `cib` element is that of a cluster that Pacekeeper runs, or a copy of it."""
    configuration = root.find("configuration")
    section = configuration.find("crm_config") if configuration is not None else None
    return section is not None and any(
        (pair.get("name") == "cluster-infrastructure" and pair.get("value") == NAME)
        or (pair.get("name") == "dc-version" and pair.get("value", "").endswith(VERSION_ENDING))
        for pair in section.iter("nvpair")
    )
