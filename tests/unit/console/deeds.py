"""Makes the mock controller carry out fencing, cleanup and the scheduler's planned actions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from cib.document import Document
from cib.operations import apply_requests
from cib.requests import Request
from crmd.messages import (
    CheckFencing,
    CleanupResource,
    ClientRequest,
    ConfirmFenced,
    Done,
    Failed,
    Fence,
    FencingChecked,
    TryWrites,
    UpdateAttribute,
)
from ipc import exit_codes
from manage.state.simulation.editable_status import StatusCopy
from manage.state.simulation.injected_events import OFFLINE, Injections, NodeModified
from manage.state.status.model import NodeView
from manage.state.status.reader import read_status
from stonith.messages import DeviceAnswer

if TYPE_CHECKING:
    from tests.unit.console.living import Controller


def settle(controller: Controller) -> None:
    """Do all that there is to be done."""
    copy = StatusCopy("the cluster", controller.document.encode())
    if copy.run_transition():
        controller.change(copy.document.decode())


def answer(controller: Controller, request: ClientRequest) -> Done | Failed | FencingChecked:
    """Carry out what is no change of the CIB by itself."""
    controller.orders.append(request)
    match request:
        case Fence(target=node) | ConfirmFenced(target=node):
            is_there = any(each.name == node and each.online for each in _nodes(controller))
            if isinstance(request, ConfirmFenced) and is_there:
                return Failed(request.id, 1, "it is not down, the cluster hears it; once it is off, say so again")
            _put_down(controller, node)
            return Done(request.id, f"{node} was fenced (reboot) by power" if isinstance(request, Fence) else "")
        case UpdateAttribute():
            _set(controller, request)
            return Done(request.id)
        case CheckFencing(node=node):
            other = "n2" if node == "n1" else "n1"
            answers = (DeviceAnswer("power", "", True, "answers", 300), DeviceAnswer("power", other, True, "on", 100))
            return FencingChecked(request.id, node, answers, 1)
        case CleanupResource():
            return Done(request.id)
        case TryWrites():
            return Failed(request.id, exit_codes.UNAVAILABLE, "the mock controller checks no writes")
    return Failed(request.id, 76, f"{type(request).__name__} was not expected")


def _nodes(controller: Controller) -> list[NodeView]:
    return read_status(controller.document.encode()).nodes


def _put_down(controller: Controller, node: str) -> None:
    copy, asked = StatusCopy("the cluster", controller.document.encode()), Injections()
    asked.nodes.append(NodeModified(OFFLINE, node))
    copy.change(asked, "")
    controller.state = replace(controller.state, view=controller.state.view + 1)
    controller.change(copy.document.decode())


def _set(controller: Controller, request: UpdateAttribute) -> None:
    number = request.node.removeprefix("n")
    pair = f'<nvpair id="nodes-{number}-{request.name}" name="{request.name}" value="{request.value}"/>'
    content = f'<instance_attributes id="nodes-{number}">{pair}</instance_attributes>'
    xml = f'<node id="{number}" uname="{request.node}">{content}</node>'
    document = Document.from_bytes(controller.document.encode())
    apply_requests(document, [Request(op="modify", section="nodes", xml=xml.encode(), allow_create=True)])
    controller.change(document.to_bytes().decode())
