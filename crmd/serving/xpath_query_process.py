"""Runs expensive XPath queries and dry runs in a separate process, which is killed if it exceeds its limits.

libxml2 cannot be interrupted and must not read a document that is changing, so the process gets a copy of the CIB.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence

import msgspec

from cib.errors import CibError
from cib.requests import Request
from crmd.messages import ClientReply, Failed
from crmd.serving.dry_runs import DryRun
from crmd.serving.query_worker import DRY_RUN, Query, QueryResult
from crmd.wire import MalformedClientMessage, decode_reply
from ipc import entry_points, exit_codes
from ipc.log.rotation import sighup_blocked
from ipc.module_command import child_command
from ipc.size_limits import MIB
from ocf.lib import process_table

PROCESSOR_S_MAX = 5.0
ELAPSED_S_MAX = 45.0
"""The elapsed time limit, which is shorter than the clients' timeout."""
MEMORY_MAX = 256 * MIB
"""The memory limit in addition to the allowance for the document."""
DOCUMENT_FACTOR = 20
"""The memory allowed for the parsed document and the result, as a multiple of the XML's size."""
AT_ONCE = 2
"""The number of concurrent processes that the client API allows. Root and hacluster get one more."""
POLL_S = 0.05


class QueryLimitExceeded(CibError):
    """Raised if the query process exceeded a limit or died."""

    rc = exit_codes.TIMEOUT


class QueryProcesses:
    """Runs each expensive query in its own process, with CPU, memory and time limits."""

    def __init__(
        self,
        processor_s_max: float = PROCESSOR_S_MAX,
        memory_max: int = MEMORY_MAX,
        command: Sequence[str] | None = None,
    ) -> None:
        """Create a runner for expensive CIB queries, with CPU time and memory limits for each query's process.

        Tests can pass `command` to replace the worker process.
        """
        self._processor_s_max = processor_s_max
        self._memory_max = memory_max
        self._command = list(command) if command is not None else child_command(entry_points.QUERY_WORKER)

    async def answer(self, query: Request, user: str, document: bytes) -> bytes:
        """Run `cib.operations.read` in a subprocess. Raise `CibError`, or `QueryLimitExceeded` if it exceeds a
        limit.
        """
        hint = "use a more specific XPath, such as //primitive[@id='x'], which is fast in a CIB of any size"
        output, code = await self._run(Query(query, user, document), f"the XPath {query.xpath}", (hint,))
        try:
            found = msgspec.msgpack.decode(output, type=QueryResult)
        except msgspec.DecodeError:
            text = f"the process evaluating {query.xpath} exited with status {code}"
            raise QueryLimitExceeded(text) from None
        if found.rc:
            raise CibError(found.text, found.details, found.rc)
        return found.xml

    async def dry_run(self, job: DryRun) -> ClientReply:
        """Perform a dry run of CIB writes in a subprocess.

        Return its result, or an UNAVAILABLE error if it produces none.
        """
        try:
            output, _ = await self._run(job, "the dry run", ())
            return decode_reply(output)
        except QueryLimitExceeded as error:
            return Failed(job.request.id, exit_codes.UNAVAILABLE, error.text)
        except MalformedClientMessage:
            return Failed(job.request.id, exit_codes.UNAVAILABLE, "the process for the dry run ended unexpectedly")

    async def _run(self, job: Query | DryRun, what: str, hints: tuple[str, ...]) -> tuple[bytes, int | None]:
        """Run a query or dry run in a subprocess, and return its output and exit code.

        Raise `QueryLimitExceeded` if the process exceeds a limit.
        """
        question = msgspec.msgpack.encode(job)
        command = [*self._command, DRY_RUN] if isinstance(job, DryRun) else self._command
        pipe = asyncio.subprocess.PIPE
        with sighup_blocked():
            process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe)
        answering = asyncio.create_task(process.communicate(question))
        try:
            if limit := await self._watch(process.pid, answering, self._memory_max + DOCUMENT_FACTOR * len(question)):
                raise QueryLimitExceeded(f"{what} took more than {limit} and was cancelled", hints)
            output, _ = await answering
        finally:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            # Wait for the pipes to close, so that they do not outlive the event loop.
            await asyncio.wait((answering,))
        return output, process.returncode

    async def _watch(self, pid: int, answering: asyncio.Task[tuple[bytes, bytes]], memory: int) -> str:
        """Wait for the query process to answer, while enforcing its CPU, memory and time limits.

        Return a description of the limit that it exceeded, or an empty string if it exceeded none.
        """
        end = asyncio.get_running_loop().time() + ELAPSED_S_MAX
        while not (await asyncio.wait((answering,), timeout=POLL_S))[0]:
            used = process_table.usage(pid)
            if used.cpu_s > self._processor_s_max:
                return f"{self._processor_s_max:g} s of processor time"
            if used.resident_bytes > memory:
                return f"{memory // MIB} MiB of memory"
            if asyncio.get_running_loop().time() > end:
                return f"{ELAPSED_S_MAX:g} s"
        return ""
