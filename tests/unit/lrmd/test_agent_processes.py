"""Process reuse and isolation for Python agents, and the environment of external agents."""

import asyncio
import os
import signal
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from lrmd.agent_environment import exit_reason
from lrmd.agent_processes import OUTPUT_BYTES, AgentProcesses, ProcessEnd
from lrmd.classes.agent_class import Launch
from tests.unit.lrmd.process import eventually, script

MODULE = "tests.unit.lrmd.leaving_traces"


class Worker:
    """A worker, and how what it was given has ended."""

    def __init__(self) -> None:
        self.ends: dict[int, ProcessEnd] = {}
        self.processes = AgentProcesses(lambda *_: None, lambda end: self.ends.update({end.run_id: end}), self._lost)
        self._last = 0

    def _lost(self, run_id: int, pid: int, reason: str) -> None:
        raise AssertionError(f"{run_id} in {pid}: {reason}")

    async def run(self, launch: Launch) -> ProcessEnd:
        """One after the other; the process stays this run's until `free`."""
        self._last += 1
        run_id = self._last
        self.processes.spawn(run_id, launch)
        await eventually(lambda: run_id in self.ends)
        return self.ends[run_id]

    async def call(self, action: str, *, signalled: bool = False, **environment: str) -> list[str]:
        """A call of our own agent, over at once; what it said."""
        end = await self.run(Launch(("agent", action), environment, MODULE))
        assert (end.exit_code, end.errors) == (0, "")
        self.processes.release_run(end.run_id, signalled=signalled)
        return end.output.split()


@asynccontextmanager
async def _worker() -> AsyncIterator[Worker]:
    worker = Worker()
    worker.processes.start_worker()
    worker.processes.attach(asyncio.get_running_loop())
    try:
        yield worker
    finally:
        worker.processes.close()


def _with_worker(body: Callable[[Worker], Awaitable[None]]) -> None:
    async def run() -> None:
        async with _worker() as worker:
            await body(worker)

    asyncio.run(run())


def test_clean_calls_share_a_process_but_no_state() -> None:
    async def body(worker: Worker) -> None:
        first = await worker.call("nothing", WORD="one")
        for _ in range(5):
            assert await worker.call("nothing") == [first[0]]
        assert await worker.call("nothing", WORD="two") == [first[0], "two"]
        end = await worker.run(Launch(("agent", "an exit code"), {}, MODULE))
        assert (end.exit_code, end.signal, end.output.split()) == (7, 0, [first[0]])

    _with_worker(body)


@pytest.mark.parametrize(
    "left", ["a daemon", "a process that has ended", "a thread", "an open file", "another directory"]
)
def test_process_with_leaked_state_is_not_reused(left: str) -> None:
    async def body(worker: Worker) -> None:
        before = await worker.call("nothing")
        assert await worker.call(left) == before
        assert await worker.call("nothing") != before

    _with_worker(body)


def test_signal_for_one_call_does_not_reach_the_next() -> None:
    async def body(worker: Worker) -> None:
        first = await worker.run(Launch(("agent", "nothing"), {}, MODULE))
        second = await worker.call("nothing")
        assert second != first.output.split(), "the first may still be sent a signal"
        worker.processes.release_run(first.run_id, signalled=True)
        with suppress(ProcessLookupError):  # it ends for that by itself, too
            os.kill(int(first.output), signal.SIGKILL)
        assert await worker.call("nothing") == second
        await worker.call("nothing", signalled=True)
        assert await worker.call("nothing") != second

    _with_worker(body)


def test_signal_handler_does_not_leak_into_the_next_call() -> None:
    async def body(worker: Worker) -> None:
        before = await worker.call("a handler")
        assert await worker.call("nothing") == before
        os.kill(int(before[0]), signal.SIGTERM)
        await eventually(lambda: not Path(f"/proc/{before[0]}").exists())

    _with_worker(body)


@pytest.mark.parametrize(
    ("said", "reason"),
    [
        ("ocf-exit-reason:no disk\n{more}", "no disk"),
        ("one\nocf-exit-reason:old\n{more}ocf-exit-reason:no disk\n{more}", "no disk"),
        ("{more}ocf-exit-reason:no disk\n", "no disk"),
        ("{more}ocf-exit-reason:no {more}", "no more words"),
        ("+ echo ocf-exit-reason:traced\n{more}", ""),
    ],
)
def test_exit_reason_survives_any_amount_of_later_output(tmp_path: Path, said: str, reason: str) -> None:
    (tmp_path / "said").write_text(said.format(more="more words\n" * 20_000))
    told = script(tmp_path / "agent", f"cat {tmp_path}/said >&2")

    async def body(worker: Worker) -> None:
        end = await worker.run(Launch((str(told), "start"), {"PATH": os.environ["PATH"]}))
        assert exit_reason(end.errors) == reason
        assert len(end.errors) < 3 * OUTPUT_BYTES

    _with_worker(body)


@pytest.mark.parametrize("name", ["OCF_RESKEY_plain", "OCF_RESKEY_not-for-a-shell"])
def test_a_program_gets_every_variable_and_leads_its_own_group(tmp_path: Path, name: str) -> None:
    ids = "cut -d' ' -f1,5,6 /proc/$$/stat"  # process, group and session
    told = script(tmp_path / "agent", f"tr '\\0' '\\n' </proc/self/environ\n{ids}\nls /proc/$$/fd")

    async def body(worker: Worker) -> None:
        environment = {"PATH": os.environ["PATH"], name: "two words"}
        end = await worker.run(Launch((str(told), "start"), environment))
        lines = end.output.splitlines()
        assert f"{name}=two words" in lines
        descriptors = lines.index("0")
        assert len(set(lines[descriptors - 1].split())) == 1
        # the shell has its script open as well
        assert [each for each in lines[descriptors:] if int(each) < 10] == ["0", "1", "2"]

    _with_worker(body)
