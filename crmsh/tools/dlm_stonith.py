"""`dlm_stonith`: confirm to DLM that a failed node has been fenced, and fence it if necessary.

dlm_controld runs this tool on one surviving node and discards its output. Standard input has `node=ID` and
`fail_time=SECONDS`, by the local clock. Exit code 0 releases the failed node's locks. After any other code,
dlm_controld tries the next node and eventually starts over. It kills the tool if the node rejoins with a new lock
manager.

Source: dlm_stonith(8), dlm.conf(5).
"""

from __future__ import annotations

import sys
import syslog
import time
from typing import Literal

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options
from cib.document import Document
from crmd.client import Client, ClientError
from crmd.messages import FenceRecords
from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.tools.heartbeat_status import ask_heartbeat
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.option_parser import REQUIRED, Option, UsageError
from manage.state.status.reader import read_status

TOOL = Tool(
    "dlm_stonith",
    "fence a node on behalf of the distributed lock manager (DLM)",
    (
        Option("node", ("-n", "--node"), "Corosync id of the failed node", REQUIRED, "ID"),
        Option(
            "fail_time",
            ("-t", "--fail-time"),
            "time of the failure in seconds since 1970 (default: now)",
            REQUIRED,
            "TIME",
        ),
    ),
    formats=("text",),
    notes="""
Without options, the tool reads node=ID and fail_time=TIME from standard input, as dlm_controld provides them. It exits
with status 0 if the node was fenced or confirmed down after that time. Otherwise it requests fencing and waits for it.
""",
)
NOTICED_S = 5.0
"""How long to wait for the cluster to detect the failure itself."""
BEGUN_S = 60.0
"""How long to wait for the cluster's own fencing, whose delays decide which side survives a partition."""
_POLL_S = 0.2
_INPUT_MAX = 65536
_DIGITS_MAX = 20


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = {key: call.given.get(key) for key in ("node", "fail_time") if call.given.has(key)} or _read_input()
    if "node" not in given:
        raise UsageError("no node was given: expected -n ID, or node=ID on standard input")
    node = _number(given["node"], "the node's id")
    failed_at = _number(given["fail_time"], "the time of the failure") if "fail_time" in given else int(time.time()) + 1
    try:
        client = open_backend().client()
        _ensure_fenced(client, _name_of(node), failed_at)
    except Failure as error:
        syslog.openlog(TOOL.name, syslog.LOG_PID, syslog.LOG_DAEMON)
        syslog.syslog(
            syslog.LOG_ERR, f"node {node} is not confirmed as fenced, so its DLM locks stay blocked: {error.text}"
        )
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
    """Look up a node id in Corosync's node list and return the node's name.

    The CIB is not used, because its node ids may be left over from before the cluster switched to Corosync.
    """
    status = ask_heartbeat(exit_codes.INSUFFICIENT_PRIVILEGES)
    if status is None or status.engine != "corosync":
        raise Failure(exit_codes.NOT_CONFIGURED, "this node does not use the Corosync stack: see 'engine' in ha.cf")
    for name, number in status.node_ids:
        if number == node:
            return name
    raise Failure(exit_codes.NO_SUCH, f"no node of corosync.conf has the id {node}")


def _ensure_fenced(client: Client, name: str, failed_at: int) -> None:
    """Wait until the node has been fenced after `failed_at`, requesting it if needed. Raise ClientError on failure."""
    begun = time.monotonic()
    refusal: ClientError | None = None
    while True:
        known = client.fencing_of(name)
        if known.fenced_until >= failed_at:
            return
        waited = time.monotonic() - begun
        is_under_way = any(not each.state.is_over and each.action != "on" for each in known.records)
        if is_under_way or waited < NOTICED_S or (waited < BEGUN_S and refusal is None and _will_fence(client, name)):
            time.sleep(_POLL_S)
        elif refusal is not None:
            raise refusal
        elif not _has_changed(client, name, known):
            try:
                client.fence(name, *_action_and_timeout(Document.from_bytes(client.query())))
            except ClientError as error:  # if the target was the DC, the reply is lost
                refusal, begun = error, time.monotonic()
            else:
                return


def _has_changed(client: Client, name: str, known: FenceRecords) -> bool:
    """Return whether a node's fencing history now differs from `known`.

    This detects fencing that completed while the caller was reading the cluster status.
    """
    latest = client.fencing_of(name)
    return (latest.records, latest.fenced_until) != (known.records, known.fenced_until)


def _will_fence(client: Client, name: str) -> bool:
    """Return True if the cluster plans to fence the node.

    Also return True while there is no DC, because that decision has not been made yet.
    """
    if not client.state().dc:
        return True
    return any(node.name == name and node.unclean for node in read_status(client.query()).nodes)


def _action_and_timeout(document: Document) -> tuple[Literal["off", "reboot"], int]:
    """Return the cluster's configured fencing action and timeout.

    Using the same values lets the fencer merge DLM's request with one that the cluster makes itself.
    """
    options = cluster_options(document)
    is_reboot = EffectiveOptions(options.values).word("fencing-action") == "reboot"
    return "reboot" if is_reboot else "off", options.stonith_timeout_ms
