"""Queries fencing devices through the controller, or from this process where the controller cannot do it."""

from __future__ import annotations

import time

from crmd.client import ClientError
from crmd.messages import DevicesQueried
from crmd.recorded.fencer_adapter import device_query
from ipc import exit_codes
from ipc.time_units import Milliseconds, WallSeconds
from lrmd.messages import AgentName, Operation, OperationStatus
from manage.cib_backend import Backend
from manage.resources.agents.agent_process import run_agent_locally
from stonith.device_check import Checkup
from stonith.device_query import DeviceQuery, Question
from stonith.events import AgentRan
from stonith.power_agents import without_false_off


def query_devices(backend: Backend, question: Question, name: str, timeout_ms: int = 0) -> DevicesQueried:
    """Send a query about fence devices to the cluster's fencer, and return its answer.

    If the CIB is a file, or the user has only read access, the query runs in this process instead, with the caller's
    own permissions. Raises ClientError or BackendError.
    """
    if backend.live:
        try:
            return backend.client().query_devices(question, name, timeout_ms)
        except ClientError as error:
            if error.rc != exit_codes.INSUFFICIENT_PRIVILEGES:
                raise
    query = device_query(backend.parsed(), question, name, timeout_ms)
    run_locally(query)
    return DevicesQueried(0, query.names, tuple(query.problems))


def run_locally(query: DeviceQuery | Checkup) -> None:
    """Run the fence agent calls that a device query needs on this machine, one at a time."""
    orders = query.begin(_now())
    while orders:
        order = orders.pop(0)
        agent = AgentName("stonith", "", order.agent)
        operation = Operation("", agent, order.action, 0, order.timeout_ms, order.parameters, secrets_of=order.device)
        done = run_agent_locally(operation)
        code = done.code if done.status is OperationStatus.DONE else None
        result = AgentRan(order.run, code, done.out, done.err or done.reason, WallSeconds(0))
        orders += query.ran(without_false_off(order, result), _now())


def _now() -> Milliseconds:
    return Milliseconds(int(time.monotonic() * 1000))
