"""`crm_mon --external-agent`: runs a program for each operation result and, optionally, each fencing in the cluster.

Source: crm_mon(8). The program receives the event in the `CRM_notify_*` environment variables.
"""

from __future__ import annotations

import os
import subprocess
import sys
import syslog
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from queue import Queue

from cib.document import Document
from cib.errors import CibError
from cib.patches.patch import Patch
from cib.typed_views.change_events import OperationRecorded, classify, operation_of
from crmd.alerts.events import FENCING_FAILED
from crmd.client import Client, ClientError, NotConnected
from crmd.messages import CibChanged, CibContent, FenceRecord
from crmd.recorded.transition_actions import TransitionKey
from crmsh.invocation.cib_selection import acting_user
from lrmd.exit_code_names import CODE_WORDS, STATUS_WORDS
from lrmd.messages import OcfExit, OperationStatus
from manage.common.option_parser import Parsed, UsageError

POLL_S = 1.0
"""The interval for reading the fencing history, and for reconnecting to the cluster."""
AGENT_WAIT_S = 10.0
"""How long the next event waits for the agent, to keep events in order. A slower agent keeps running."""
BACKLOG_MAX = 100_000

Notification = dict[str, str]
"""The variables of one event, without the prefix of their names."""


class NewEvents:
    """Selects the results that were not seen before. Each join writes a node's old results to the CIB again."""

    def __init__(self) -> None:
        self._results: dict[tuple[str, str], dict[str, object]] = {}
        """The result in each history entry, by node and resource."""
        self._fencings: set[object] = set()

    def in_document(self, document: Document) -> list[Notification]:
        """Return the events for the new results in a whole CIB, oldest first."""
        results = [
            operation_of(state.get("uname", ""), resource.get("id", ""), dict(entry.items()))
            for state in document.root.iterfind("status/node_state")
            for resource in state.iter("lrm_resource")
            for entry in resource.iterchildren("lrm_rsc_op")
        ]
        return list(self.in_results(sorted(results, key=lambda each: (each.last_rc_change, each.call_id))))

    def in_results(self, results: Iterable[OperationRecorded]) -> Iterator[Notification]:
        """Yield an event for each new result, except for probes that found a resource stopped as expected."""
        for result in results:
            entries = self._results.setdefault((result.node, result.resource), {})
            identity = (result.transition_key, result.call_id, result.rc, result.status, result.last_rc_change)
            is_new, entries[result.entry] = identity not in entries.values(), identity
            key = TransitionKey.parse(result.transition_key)
            expected, is_done = key.expected_rc if key else 0, result.status == OperationStatus.DONE
            if not is_new or (is_done and result.rc == expected == OcfExit.NOT_RUNNING):
                continue
            outcome = CODE_WORDS.get(result.rc) if is_done else STATUS_WORDS.get(result.status)
            yield {
                "node": result.node,
                "rsc": result.resource,
                "task": result.operation,
                "desc": "OK" if is_done and result.rc == expected else outcome or "unknown",
                "rc": str(result.rc),
                "target_rc": str(expected),
                "status": str(result.status),
            }

    def in_fencings(self, history: tuple[FenceRecord, ...]) -> Iterator[Notification]:
        """Yield an event for each fencing that has newly ended. `history` has the newest record first."""
        for each in reversed(history):
            identity = (each.target, each.action, each.origin, each.asked_at, each.completed_at, each.state)
            if not each.state.is_over or identity in self._fencings:
                continue
            self._fencings.add(identity)
            outcome = "OK" if each.state.succeeded else f"Error ({each.reason})"
            yield {
                "node": each.target,
                "task": "st_notify_fence",
                "desc": f"Operation {each.action} of {each.target} by {each.executed_by or 'the cluster'} "
                f"for {each.client}@{each.origin}: {outcome}",
                "rc": str(0 if each.state.succeeded else FENCING_FAILED),
                "target_rc": "0",
                "status": "0",
            }


class ExternalAgent:
    """Reports the events that occur after its creation. It reconnects whenever the controller restarts."""

    def __init__(self, given: Parsed) -> None:
        """Read the existing results, which are not reported. Raise UsageError if the program is not executable."""
        self._program = os.path.abspath(given.get("external-agent"))
        if not (os.path.isfile(self._program) and os.access(self._program, os.X_OK)):
            raise UsageError(f"--external-agent: {self._program} is not an executable file")
        self._recipient = {"recipient": given.get("external-recipient")} if given.has("external-recipient") else {}
        self._watches_fencing = given.has("watch-fencing")
        self._new = NewEvents()
        self._backlog: Queue[Notification] = Queue(BACKLOG_MAX)
        self._has_baseline = False
        with suppress(NotConnected), Client.connect(user=acting_user()) as client:
            self._read_baseline(client)

    def start(self) -> None:
        """Report events from background threads until the process exits."""
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self) -> None:
        if not self._has_baseline:
            _until_done(self._read_baseline)
        for follow in (self._follow_cib, *([self._follow_fencing] if self._watches_fencing else [])):
            threading.Thread(target=_until_done, args=(follow,), daemon=True).start()
        while True:
            self._call(self._backlog.get())

    def _read_baseline(self, client: Client) -> None:
        self._new.in_document(Document.from_bytes(client.query()))
        list(self._new.in_fencings(client.fence_history() if self._watches_fencing else ()))
        self._has_baseline = True

    def _follow_cib(self, client: Client) -> None:
        document = None
        for event in client.watch():
            if isinstance(event, CibChanged) and event.patch and document is not None:
                document.apply(patch := Patch.from_xml(event.patch))
                changes = classify(patch, document)
                self._queue(self._new.in_results(each for each in changes if isinstance(each, OperationRecorded)))
            elif isinstance(event, CibContent | CibChanged):
                document = Document.from_bytes(event.xml if isinstance(event, CibContent) else client.query())
                self._queue(self._new.in_document(document))

    def _follow_fencing(self, client: Client) -> None:
        while True:
            self._queue(self._new.in_fencings(client.fence_history()))
            time.sleep(POLL_S)

    def _queue(self, events: Iterable[Notification]) -> None:
        for event in events:
            self._backlog.put(event)

    def _call(self, event: Notification) -> None:
        variables = {f"CRM_notify_{name}": value for name, value in (event | self._recipient).items()}
        try:
            with suppress(subprocess.TimeoutExpired):
                agent = subprocess.Popen([self._program], env=os.environ | variables, stdin=subprocess.DEVNULL)
                agent.wait(AGENT_WAIT_S)
        except (OSError, ValueError) as error:
            text = f"crm_mon: cannot run the external agent {self._program}: {error}"
            sys.stderr.write(f"{text}\n")
            syslog.syslog(syslog.LOG_ERR, text)  # With --daemonize, standard error is discarded.


def _until_done(work: Callable[[Client], None]) -> None:
    """Repeat `work` on a new connection until it returns without an error."""
    while True:
        with suppress(ClientError, CibError), Client.connect(user=acting_user()) as client:
            work(client)
            return
        time.sleep(POLL_S)
