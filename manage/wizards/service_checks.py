"""Examines a service's units on the nodes before the `service` wizard changes anything."""

from __future__ import annotations

import io
import shlex
from collections.abc import Iterator, Mapping
from functools import partial

import msgspec
from msgspec.structs import replace

from crmd.client import ClientError
from ipc import exit_codes
from ipc.text.control_characters import printable
from ipc.transport.safe_decoding import from_json
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.remote_execution.node_inspection import inspect_node
from manage.nodes.remote_execution.run_on_nodes import (
    ClusterTransportUnavailable,
    command_error_text,
    map_nodes,
    script,
    through_cluster,
)
from manage.resources.operations.resource_parameters import get_parameter
from manage.state.status.failover_readiness import DataPlace
from manage.wizards.parameter_types import split_paths, unit_names
from manage.wizards.postgresql_checks import Checked
from manage.wizards.rendering import unit_resources
from manage.wizards.unit_reports import UnitQuery, UnitReport

_LIMIT_S = 20.0
_PLACES: dict[DataPlace, str] = {
    "shared": "is on shared storage",
    "replicated": "is declared as replicated",
    "disposable": "is declared as disposable",
    "empty": "has no data yet. If it gets any, health will ask for a declaration",
}
_STATES = """\
for unit; do
  ! systemctl is-active --quiet -- "$unit" 2>/dev/null || printf 'running %s\\n' "$unit"
done
"""


def check_service_units(copy: WorkingCopy, values: Mapping[str, str]) -> Checked:
    """Check the online members, and derive the settings that only the first node knows. This needs root."""
    checked, node = _check_running_copies(copy, values), values.get("node")
    if node is None:
        return replace(checked, warnings=(*checked.warnings, "the service's data was not looked for: set 'node'"))
    filesystems = copy.root.iterfind(".//primitive[@type='Filesystem']")
    mounted = [get_parameter(each, "instance_attributes", "directory") or "" for each in filesystems]
    declared = (split_paths(values.get(name, "")) for name in ("replicated", "disposable", "files"))
    query = UnitQuery(unit_names(values["unit"]), [each for each in mounted if each], *declared)
    try:
        output = inspect_node(copy.document, node, "units", msgspec.json.encode(query))
        if output.code == exit_codes.UNAVAILABLE:
            return replace(checked, warnings=(*checked.warnings, f"the release on {node} cannot examine the units"))
        reports = from_json(output.out, dict[str, UnitReport])
    except ClientError as error:
        return replace(checked, problems=(*checked.problems, f"{node} did not examine the units: {error.text}"))
    except msgspec.MsgspecError:
        reason = printable(output.err.decode(errors="replace").strip().rpartition("\n")[2])
        return replace(checked, problems=(*checked.problems, f"{node} did not examine the units: {reason}"))
    return _with_reports(checked, values, reports)


def _with_reports(checked: Checked, values: Mapping[str, str], reports: Mapping[str, UnitReport]) -> Checked:
    data = {path: place for each in reports.values() for path, place in each.data.items()}
    notes = [f"{printable(path)} {_PLACES[place]}" for path, place in sorted(data.items()) if place != "local"]
    agents, addresses = {}, {}
    has_own_check = any(name in values for name in ("check_url", "check_tcp", "check_command"))
    for resource, unit in unit_resources(values["id"], values["unit"]):
        if (report := reports.get(unit)) is None:
            continue
        if len(report.parts) == 1:
            agents[resource] = report.parts[0].removesuffix(".service")
            notes.append(f"{unit} only starts {report.parts[0]}, so {resource} manages that unit")
        if resource == values["id"] and has_own_check:
            continue
        if report.addresses:
            addresses[resource] = ",".join(report.addresses)
            notes.append(f"{resource} gets the check check_tcp={addresses[resource]}, from its listening ports")
        elif not report.is_running and not unit.endswith(".timer"):
            notes.append(f"{resource} gets no check, because {unit} is not running, so its ports are unknown")
    problems = (*checked.problems, *_undeclared(sorted(path for path, place in data.items() if place == "local")))
    return replace(checked, problems=problems, notes=tuple(notes), agents=agents, checked_addresses=addresses)


def _undeclared(paths: list[str]) -> Iterator[str]:
    if paths:
        yield from (f"a failover would leave the data in {printable(path)} behind" for path in paths)
        yield (
            "Put each directory on shared storage (filesystem:directory), replicate it (drbd:disk and "
            "drbd:directories), or list it in 'replicated' or 'disposable'. See 'crm help manual applications'"
        )


def _check_running_copies(copy: WorkingCopy, values: Mapping[str, str]) -> Checked:
    """A copy that runs on another node would attract the service to that node, which may lack the service's files."""
    units = unit_names(values["unit"])
    online = {state.get("uname") for state in copy.cib.iterfind("status/node_state") if state.get("join") == "member"}
    nodes = [name for name in copy.member_names() if name in online]
    running: list[str] = []
    warnings: list[str] = []
    for node, answer in map_nodes(partial(_unit_states, units), nodes).items():
        if isinstance(answer, str):
            warnings += [f"the units on {node} could not be checked: {answer}"] if answer else []
            continue
        for unit in units:
            advice = f"Run '{shlex.join(['systemctl', 'stop', unit])}' on {node}"
            if f"running {unit}" in answer and node != values.get("node"):
                running.append(f"{unit} is already running on {node}, so the service could start there. {advice}")
    return Checked(tuple(running), tuple(warnings))


def _unit_states(units: list[str], node: str) -> list[str] | str:
    """Return the output lines of `_STATES` on a node, or the reason why there are none."""
    out = io.BytesIO()
    try:
        ran = through_cluster(node, script("unit-states", _STATES, *units), _LIMIT_S, b"", out)
    except ClusterTransportUnavailable as error:
        return str(error)
    return command_error_text(ran) if ran.code else out.getvalue().decode(errors="replace").splitlines()
