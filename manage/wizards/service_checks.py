"""Finds the running copies of a service's units before the `service` wizard changes anything."""

from __future__ import annotations

import io
import shlex
from collections.abc import Mapping
from functools import partial

from manage.actions.run_on_nodes import (
    ClusterTransportUnavailable,
    command_error_text,
    map_nodes,
    script,
    through_cluster,
)
from manage.configuration.working_copy import WorkingCopy
from manage.wizards.parameter_types import unit_names
from manage.wizards.postgresql_checks import Checked

_LIMIT_S = 20.0
_STATES = """\
for unit; do
  ! systemctl is-active --quiet -- "$unit" 2>/dev/null || printf 'running %s\\n' "$unit"
done
"""


def check_service_units(copy: WorkingCopy, values: Mapping[str, str]) -> Checked:
    """Check the online members. This needs root.

    A copy that runs on another node would attract the service to that node, which may lack the service's files.
    """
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
