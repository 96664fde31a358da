"""`crm_resource --fail`: make the cluster recover a resource as if its monitor had failed."""

from __future__ import annotations

import time

from msgspec.structs import replace

from cib.document import Document
from cib.requests import Request
from cib.status import HistoryResource, OperationRecord, record_operation, set_transient_attribute
from cib.tree.xml import parse_xml, remove_element, to_line
from cib.typed_views.status_view import recorded_agent, resource_history
from cib.typed_views.transient_node_attributes import transient_values
from cib.values.attribute_names import fail_count_name, last_failure_name
from crmsh.invocation.tool_runner import ToolCall
from crmsh.tools.crm_resource_cleanup import check_known
from ipc import exit_codes
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.option_parser import UsageError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.state.status.resource_location import places_of

_OPERATION = "asyncmon"
"""The operation name that Pacemaker's controller records for an unsolicited failure."""
_KEY = "0:0:0:00000000-0000-0000-0000-000000000000"
"""A transition key that belongs to no transition and expects exit code 0."""


def fail(call: ToolCall, backend: Backend) -> int:
    """Implement `crm_resource --fail`: mark a resource as failed on the node where it runs, and increment its fail
    count.
    """
    data, name, node = backend.read(), call.given.get("resource"), call.given.get("node")
    copy = WorkingCopy.from_bytes(data)
    check_known(copy, name)
    running = [place for place, _ in places_of(data, name)]
    if not node and len(running) != 1:
        raise UsageError(
            f"--fail requires -N NODE unless the resource runs on exactly one node: {name} runs on "
            f"{', '.join(running) or 'none'}"
        )
    node = node or running[0]
    if node not in running:
        raise Failure(exit_codes.NOT_RUNNING, f"{name} does not run on {node}, so it cannot be marked as failed there")
    document = Document.from_bytes(data, "the CIB")
    node_id = next(state.get("id", "") for state in document.root.iter("node_state") if state.get("uname") == node)
    agent = recorded_agent(document, node_id, name)
    if agent is None:
        raise Failure(exit_codes.NO_SUCH, f"'{name}' is not a primitive: specify one of its members")
    now = int(time.time())
    last = max(entry.call_id for entry in resource_history(document, node_id, name))
    counter = fail_count_name(name, _OPERATION, 0)
    count = transient_values(document, node_id).get(counter, "0")
    record = OperationRecord(
        _OPERATION, 0, _KEY, rc=1, status=0, call_id=last + 1, node=node, exit_reason="Simulated failure",
        last_rc_change=now,
    )  # fmt: skip
    backend.apply((
        _without_last(record_operation(node_id, HistoryResource(name, *agent), record, origin="crm_resource")),
        set_transient_attribute(node_id, counter, str(int(count) + 1 if is_number(count) else count)),
        set_transient_attribute(node_id, last_failure_name(name, _OPERATION, 0), str(now)),
    ))  # fmt: skip
    call.inform(f"{name} was marked as failed on {node}\n")
    return exit_codes.OK


def _without_last(request: Request) -> Request:
    """Return a copy of an operation history update that writes only the failure entry (`_last_failure_0`).

    The entry for the last operation (`_last_0`) must stay unchanged in the CIB, because it shows whether the resource
    is promoted.
    """
    written = parse_xml(request.xml)
    for entry in list(written.iter("lrm_rsc_op")):
        if not entry.get("id", "").endswith("_last_failure_0"):
            remove_element(entry)
    return replace(request, xml=to_line(written).encode())
