"""Test a stack of stopped resources by running their agents on one node at a time, bypassing the cluster.

A resource must never be active on two nodes. The test therefore bans the resources from all nodes, confirms that they
are stopped everywhere, and confirms each stop before it continues. The bans also exclude a second test. They stay in
the configuration whenever a resource may still be active, including when this process is killed.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from msgspec import Struct

from cib.configuration import remote_nodes, voters
from cib.document import Document
from cib.requests import Request
from cib.tree.xml import to_line
from ipc import exit_codes
from lrmd.messages import OcfExit
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.change.review import Review
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from manage.nodes.remote_execution.run_on_nodes import NodeResult, run_on
from manage.procedures.wait_idle import wait_until_idle
from manage.resources.agents.manual_operations import operation_of, primitive_of
from manage.state.status.conditions import cluster_of, node_is, resource_is
from manage.state.status.queries import active_nodes

_BAN = "cli-ban-rsctest-"
"""`crm configure apply` keeps constraints whose ids begin with cli-ban-."""
_MARGIN_S = 120
"""The time allowed for reaching a node, in addition to the operation's timeout."""


class ResourceTestStep(Struct, frozen=True):
    """One action of a resource test."""

    node: str
    resource: str
    action: str
    """`check`, `start`, `promote`, `demote` or `stop`."""
    passed: bool
    rc: int
    output: str


def primitives_to_test(copy: WorkingCopy, names: list[str]) -> list[str]:
    """Expand groups and clones to their primitives, in start order. Raises ActionError."""
    nesting, machines = Nesting.of(copy.root), remote_nodes(copy.document)
    found = list(dict.fromkeys(each for name in names for each in nesting.primitives(name)))
    for name in found:
        if name in machines or nesting[nesting.outermost(name)].tag == "bundle":
            text = f"cannot test '{name}': only the cluster can start bundles and remote connections"
            raise ActionError(exit_codes.UNIMPLEMENTED, text)
    return found


class ResourceTester:
    """One test of `primitives`, in which each primitive may depend on the earlier ones."""

    def __init__(
        self, backend: Backend, primitives: list[str], on_step: Callable[[ResourceTestStep], None], *, promote: bool
    ) -> None:
        self._backend, self._primitives, self._on_step = backend, primitives, on_step
        self._document = backend.parsed()
        self._promoted = {name for name in primitives if promote and _is_promotable(self._document, name)}
        self.bans: list[str] = []
        """The constraints that this test has added and not removed."""
        self.may_be_active: dict[str, str] = {}
        """The node of each started primitive that is not known to have stopped."""

    def run(self, nodes: list[str], on_wait: Callable[[str], None]) -> bool:
        """Return whether the test passed on all nodes. Raise Failure if continuing would be unsafe."""
        self._reject_active()
        try:
            if self._backend.live:
                self._ban()
                wait_until_idle(self._backend, lambda progress: on_wait(progress.text))
            self._confirm_stopped(nodes)
            results = [self._test_on(node) for node in nodes]
        finally:
            if self.bans and not self.may_be_active:
                edit(self._backend, lambda copy: copy.delete([each for each in self.bans if copy.find_all(each)]))
                self.bans = []
        return all(results)

    def _reject_active(self) -> None:
        for name in self._primitives:
            if where := active_nodes(self._backend.parsed().root, name):
                raise ActionError(exit_codes.UNSAFE, f"'{name}' runs on {', '.join(where)}: stop it first")

    def _ban(self) -> None:
        if self._backend.is_filtered():
            text = "cannot test resources, because ACLs hide part of the cluster: run the command as root"
            raise ActionError(exit_codes.INSUFFICIENT_PRIVILEGES, text)
        copy = read_copy(self._backend)
        bans = {_BAN + name: name for name in map(Nesting.of(copy.root).constraint_target, self._primitives)}
        if existing := [each for each in bans if copy.find_all(each)]:
            raise ActionError(
                exit_codes.UNSAFE,
                "another test of these resources is running or was interrupted. When it has ended and the resources "
                f"are stopped on all nodes, run 'crm configure delete {' '.join(existing)}'",
            )
        added = [copy.put(parse_line(f"location {ban} {name} rule -inf: defined #uname")) for ban, name in bans.items()]
        if (effects := Review(copy, self._backend).effects) is not None and effects.interruptions:
            harm = effects.interruptions[0]
            text = f"nothing was tested: if these resources are banned for the test, the cluster will {harm.text}"
            raise ActionError(exit_codes.UNSAFE, text)
        # Unlike a merged commit, `create` fails if a concurrent test has added the same constraint.
        self._backend.apply([Request("create", "constraints", xml=to_line(each).encode()) for each in added])
        self.bans = list(bans)

    def _confirm_stopped(self, tested: list[str]) -> None:
        """Probe all nodes. The cluster's status is sufficient only for an untested node that is known to be offline."""
        document, live = self._backend.parsed(), self._backend.live
        cluster, members = cluster_of(document, int(time.time())), voters(document)
        for node in dict.fromkeys([*tested, *members, *remote_nodes(document)]):
            online = node_is(cluster, node, "online") if live else None
            if online is not None and online.answer is None:
                raise ActionError(exit_codes.UNSAFE, f"nothing was tested: {online.reason}")
            for name in self._primitives:
                if node in tested:
                    ran = self._step("check", name, node, OcfExit.NOT_RUNNING)
                    is_stopped = ran.code == OcfExit.NOT_RUNNING
                else:
                    ran = self._call("check", name, node)
                    is_stopped = ran.code in (OcfExit.NOT_RUNNING, OcfExit.NOT_INSTALLED)
                    if (
                        online is not None
                        and not online.answer
                        and (not ran.reached or ran.code == exit_codes.DISCONNECT)
                    ):
                        is_stopped = resource_is(cluster, name, "stopped", node).answer is True
                if not is_stopped:
                    text = f"cannot confirm that '{name}' is stopped on {node}, so nothing was started"
                    raise ActionError(exit_codes.UNSAFE, text, (_output(ran),))

    def _test_on(self, node: str) -> bool:
        copy = read_copy(self._backend)
        if missing := [each for each in self.bans if not copy.find_all(each)]:
            raise ActionError(exit_codes.UNSAFE, f"the test was cancelled, because {missing[0]} was deleted")
        self._reject_active()
        try:
            passed = all(self._start(name, node) for name in self._primitives)
        except KeyboardInterrupt:
            # The interrupted agent may outlive these stops, so the resources still count as possibly active.
            for name in reversed(self.may_be_active):
                if not self._passes("stop", name, node):
                    break
            raise
        for name in reversed(list(self.may_be_active)):
            if name in self._promoted:
                passed &= self._passes("demote", name, node)
            if not (self._passes("stop", name, node) and self._passes("check", name, node, OcfExit.NOT_RUNNING)):
                raise ActionError(exit_codes.UNSAFE, f"'{name}' failed to stop on {node}")
            del self.may_be_active[name]
        return passed

    def _start(self, name: str, node: str) -> bool:
        self.may_be_active[name] = node
        started = self._passes("start", name, node) and self._passes("check", name, node)
        return started and (name not in self._promoted or self._passes("promote", name, node))

    def _passes(self, action: str, name: str, node: str, expected: int = 0) -> bool:
        ran = self._step(action, name, node, expected)
        if not ran.reached or not 0 <= ran.code < exit_codes.TIMEOUT:
            # The command was killed or cut off. A stop proves nothing while the agent may still be starting.
            raise ActionError(exit_codes.UNSAFE, f"the result of the {action} of '{name}' on {node} is unknown")
        return ran.code == expected

    def _step(self, action: str, name: str, node: str, expected: int) -> NodeResult:
        ran = self._call(action, name, node)
        self._on_step(ResourceTestStep(node, name, action, ran.code == expected, ran.code, _output(ran)))
        return ran

    def _call(self, action: str, name: str, node: str) -> NodeResult:
        operation = operation_of(self._document, name, "monitor" if action == "check" else action, node)
        command = ["crm_resource", f"--force-{action}", "-r", name]
        return run_on([node], command, operation.timeout_ms / 1000 + _MARGIN_S)[0]


def _is_promotable(document: Document, name: str) -> bool:
    return primitive_of(document, name)[1].top().settings.promotable


def _output(ran: NodeResult) -> str:
    return f"{ran.out}{ran.err}".strip()
