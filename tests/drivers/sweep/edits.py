"""The steps that change the CIB and need more than one fixed command. Each returns False if it is refused."""

from __future__ import annotations

import re
from tempfile import NamedTemporaryFile

from cib.document import Document
from cib.requests import Request
from tests.drivers.sweep.case import Case
from tests.drivers.sweep.setups import APP, OTHER
from tests.drivers.sweep.verdicts import Waiting, is_resumed

_SLOW_STOP_MS = 4_000


def create(name: str, case: Case) -> bool:
    """Define the deleted resource again, under the given ID."""
    return case.primitive is None and _load(case, "load update", "\n".join(case.setup.definition(name)))


def change_agent(case: Case) -> bool:
    """Switch to another agent that controls the same service."""
    if not case.admin.crm(f"configure show {case.name}"):
        return False
    text = case.admin.output
    return _load(case, "load update", text.replace(":One", ":Two") if ":One" in text else text.replace(":Two", ":One"))


def swap_services(case: Case) -> bool:
    """Exchange the services of two resources in one commit. The tested resource stops slowly."""
    ours, theirs = case.service_of(case.name), case.service_of(OTHER)
    case.site.services.slow["stop"] = _SLOW_STOP_MS
    return bool(ours) and case.admin.crm("configure", f"set {case.name}.svc {theirs}", f"set {OTHER}.svc {ours}")


def pass_service_on(case: Case) -> bool:
    """Apply a file that gives the tested resource a new service, and its previous service to another resource."""
    ours, theirs = case.service_of(case.name), case.service_of(OTHER)
    if not (ours and case.admin.crm("configure show")):
        return False
    case.site.services.slow["stop"] = _SLOW_STOP_MS
    text = case.admin.output.replace(f"svc={ours}", f"svc=new{ours}").replace(f"svc={theirs}", f"svc={ours}")
    return _load(case, "apply", text)


def restore(case: Case) -> bool:
    """Replace the CIB, including its status, by the copy from before the sequence with a higher version."""
    console = case.site.console()
    assert console is not None
    if case.site.select("resources/clone[@id='copies']"):
        case.oracle.allow_stop(APP)
    saved = Document.from_bytes(case.saved_cib)
    epochs = (f' epoch="{epoch}"'.encode() for epoch in (saved.version.epoch, console.version()[1] + 1))
    return case.admin.cibadmin(Request("replace", xml=case.saved_cib.replace(next(epochs), next(epochs), 1)))


def erase(path: str, case: Case) -> bool:
    """Delete the host's element from the CIB."""
    return case.admin.cibadmin(Request("delete", xpath=path.format(host=case.host)))


def resume(case: Case, *, waits: bool = False) -> bool:
    """End every form of maintenance that the configuration contains."""
    if not case.site.has_quorum():
        return False
    case.oracle.requests -= {"maint", "nodemaint", "rscmaint", "unmanage"}
    if waits:
        ended = [command for command in _resume_commands(case) if Waiting(command, is_resumed)(case)]
    else:
        ended = [command for command in _resume_commands(case) if case.admin.crm(f"{command} --yes")]
    # The shell refuses if a node would be fenced. The cluster must also be safe if the administrator insists.
    refused = [] if cannot_resume(case) or not case.site.has_quorum() else _resume_commands(case)
    for command in refused:
        case.admin.crm(command, force=True, wait=waits)
    return bool(ended or refused)


def cannot_resume(case: Case) -> bool:
    """Return whether maintenance must continue, because the partition rejects configuration changes."""
    console = case.site.console()
    return bool(console and console.state and not console.state.config_writes and _resume_commands(case))


def _resume_commands(case: Case) -> list[str]:
    return [
        *(f"maintenance off {name}" for name in _marked(case, "resources", "maintenance", "true")),
        *(f"resource manage {name}" for name in _marked(case, "resources", "is-managed", "false")),
        *(f"node ready {name}" for name in _marked(case, "nodes", "maintenance", "on", "true")),
        *("maintenance off" for _ in _marked(case, "crm_config", "maintenance-mode", "true")),
    ]


def enable(case: Case) -> bool:
    """Start all stopped resources, and bring all nodes out of standby."""
    case.oracle.requests -= {"stop", "demote", "connstop", "standby"}
    commands = [
        *(f"node online {name}" for name in _marked(case, "nodes", "standby", "on", "true")),
        *(f"resource start {name}" for name in _marked(case, "resources", "target-role", "Stopped", "Unpromoted")),
    ]
    return bool([command for command in commands if case.admin.crm(command)])


def with_pin(case: Case, text: str) -> str:
    """Return a configuration that allows the tested resource only on the spare node."""
    return f"{text}location pin {case.top} rule -inf: #uname ne {case.spare}\n"


def with_new_parameter(case: Case, text: str) -> str:
    service = f"svc={case.service_of(case.name)}"
    return re.sub(r" note=\d+", "", text).replace(service, f"{service} note={case.site.world.now}")


def pins(case: Case) -> list[str]:
    """Return the constraints that exclude nodes."""
    names = (each.get("id", "") for each in case.site.select("constraints/*"))
    return [name for name in names if name.startswith(("pin", "cli-ban-"))]


def unpin(case: Case) -> bool:
    return bool(names := pins(case)) and case.admin.crm(f"configure delete {' '.join(names)}")


def _marked(case: Case, section: str, name: str, *values: str) -> list[str]:
    """Return the nodes or resources that have an attribute with one of the values."""
    paths = (f"{section}//nvpair[@name='{name}'][@value='{value}']/../.." for value in values)
    return [each.get("uname") or each.get("id", "") for path in paths for each in case.site.select(path)]


def _load(case: Case, command: str, text: str) -> bool:
    with NamedTemporaryFile("w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        return case.admin.crm(f"configure {command} {file.name}")
