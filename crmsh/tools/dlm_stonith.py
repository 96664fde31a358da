"""`dlm_stonith`: tells the lock manager that a node was fenced since it failed, and sees to that where it was not.

dlm_controld runs it on one surviving node, with `node=ID` and `fail_time=SECONDS` (by that node's clock) on standard
input, and throws its output away. Exit code 0 lets the others take the failed node's locks. After any other it asks the
next node, and then begins again. It ends the program when the node is back with a new lock manager.
Source: dlm_stonith(8), dlm.conf(5).
"""

from __future__ import annotations

import sys
import syslog
import time
from typing import Literal

from cib.catalogue.in_force import OptionsInForce
from cib.configuration import cluster_options
from cib.document import Document
from crmd.client import Client, ClientError
from crmd.messages import FenceRecords
from crmsh.caller.frame import Tool, ToolCall, run
from crmsh.caller.opening import open_backend
from crmsh.tools.messaging import ask_heartbeat
from ipc import exit_codes
from manage.ground.failure import Failure
from manage.ground.options import REQUIRED, Option, UsageError
from manage.status.reader import read_status

TOOL = Tool(
    "dlm_stonith",
    "fencing for the lock manager DLM",
    (
        Option("node", ("-n", "--node"), "Corosync's id of the node that has failed", REQUIRED, "ID"),
        Option("fail_time", ("-t", "--fail-time"), "when it failed, in seconds since 1970; else now", REQUIRED, "TIME"),
    ),
    formats=("text",),
    notes="""
Without options it reads the lines node=ID and fail_time=TIME, as dlm_controld gives them. It ends with 0 when the node
was fenced since then, or a person has confirmed that it is down. Otherwise it has the node fenced, and waits for that.
""",
)
NOTICED_S = 5.0
"""So long the cluster has to notice the failure by itself,"""
BEGUN_S = 60.0
"""and so long to begin its own fencing, once it has. That one goes first: its delays decide who wins a cut."""
_LOOK_S = 0.2
_INPUT_MAX = 65536
_DIGITS_MAX = 20


def main(argv: list[str] | None = None) -> int:
    """Run the tool; returns the exit code."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = {key: call.given.get(key) for key in ("node", "fail_time") if call.given.has(key)} or _read_input()
    if "node" not in given:
        raise UsageError("no node is named: expected -n ID, or node=ID on standard input")
    node = _number(given["node"], "the node's id")
    failed_at = _number(given["fail_time"], "the time of the failure") if "fail_time" in given else int(time.time()) + 1
    try:
        client = open_backend().client()
        _see_fenced(client, _name_of(node), failed_at)
    except (ClientError, Failure) as error:
        syslog.openlog(TOOL.name, syslog.LOG_PID, syslog.LOG_DAEMON)
        syslog.syslog(syslog.LOG_ERR, f"the locks of node {node} stay blocked: {error.text}")
        raise
    return exit_codes.OK


def _read_input() -> dict[str, str]:
    lines = (line.partition("=") for line in sys.stdin.buffer.read(_INPUT_MAX).decode(errors="replace").splitlines())
    return {key.strip(): value.strip() for key, _, value in lines}


def _number(text: str, what: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= _DIGITS_MAX and int(text)):
        raise UsageError(f"{what} has to be a number above 0, not {text[:_DIGITS_MAX]!r}")
    return int(text)


def _name_of(node: int) -> str:
    """By Corosync's list: the ids of the CIB may be from the time before this engine."""
    status = ask_heartbeat(exit_codes.INSUFFICIENT_PRIVILEGES)
    if status is None or status.engine != "corosync":
        raise Failure(exit_codes.NOT_CONFIGURED, "this node does not run on Corosync: see 'engine' in ha.cf")
    for name, number in status.node_ids:
        if number == node:
            return name
    raise Failure(exit_codes.NO_SUCH, f"no node of corosync.conf has the id {node}")


def _see_fenced(client: Client, name: str, failed_at: int) -> None:
    """Return when it is. Raises ClientError where it can't be fenced."""
    begun = time.monotonic()
    refusal: ClientError | None = None
    while True:
        known = client.fencing_of(name)
        if known.fenced_until >= failed_at:
            return
        waited = time.monotonic() - begun
        is_under_way = any(not each.state.is_over and each.action != "on" for each in known.records)
        if is_under_way or waited < NOTICED_S or (waited < BEGUN_S and refusal is None and _will_fence(client, name)):
            time.sleep(_LOOK_S)
        elif refusal is not None:
            raise refusal
        elif not _has_changed(client, name, known):
            try:
                client.fence(name, *_way(Document.from_bytes(client.query())))
            except ClientError as error:  # where the node was the DC, the answer is lost with it
                refusal, begun = error, time.monotonic()
            else:
                return


def _has_changed(client: Client, name: str, known: FenceRecords) -> bool:
    """A whole fencing fits into the time that a look at a large status takes."""
    latest = client.fencing_of(name)
    return (latest.records, latest.fenced_until) != (known.records, known.fenced_until)


def _will_fence(client: Client, name: str) -> bool:
    """Whether the cluster itself wants the node fenced, or has not come to decide yet."""
    if not client.state().dc:
        return True
    return any(node.name == name and node.unclean for node in read_status(client.query()).nodes)


def _way(document: Document) -> tuple[Literal["off", "reboot"], int]:
    """The cluster's own action and time limit: equal requests share one fencing."""
    options = cluster_options(document)
    is_reboot = OptionsInForce(options.values).word("fencing-action") == "reboot"
    return "reboot" if is_reboot else "off", options.stonith_timeout_ms


if __name__ == "__main__":
    sys.exit(main())
