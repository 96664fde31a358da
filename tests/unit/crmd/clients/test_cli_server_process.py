"""The controller supervises the server process for the command-line tools."""

import asyncio
import socket
from functools import partial
from itertools import accumulate
from pathlib import Path

import pytest

from crmd.daemon import cli_server_process
from ipc.log.record import Note


@pytest.mark.parametrize(("code", "events"), [(1, ["tools.ended"]), (0, [])])
def test_server_is_restarted_and_exits_with_the_controller(tmp_path, monkeypatch, code, events) -> None:
    monkeypatch.setattr(cli_server_process, "BEGIN_S", 0.0)
    monkeypatch.setattr(cli_server_process, "PAUSE_S", 0.01)
    notes: list[Note] = []
    mark = tmp_path / "pid"
    # The first one ends at once; the second one stays as long as its standard input.
    program = f"test -e {tmp_path}/first && {{ echo $$ >{mark}; exec cat; }}; touch {tmp_path}/first; exit {code}"

    async def live() -> int:
        task = asyncio.create_task(
            cli_server_process.ToolsProcess(tmp_path / "s", notes.append, ["sh", "-c", program]).keep()
        )
        async with asyncio.timeout(120):
            while True:
                if mark.exists() and (text := mark.read_text()):
                    break
                with socket.socket(socket.AF_UNIX) as caller:
                    caller.connect_ex(str(tmp_path / "s"))
                await asyncio.sleep(0.01)
        assert [note.event for note in notes] == events
        assert Path(f"/proc/{int(text)}").exists()
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        return int(text)

    assert not Path(f"/proc/{asyncio.run(live())}").exists()


def test_server_does_not_start_without_a_launcher(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cli_server_process, "launchers_installed", lambda: False)
    asyncio.run(asyncio.wait_for(cli_server_process.ToolsProcess(Path("unused"), lambda _note: None).keep(), 5))


@pytest.mark.parametrize(
    ("pauses_s", "starts"),
    [
        pytest.param([0] * 7, False, id="one poll with several tools"),
        pytest.param([60] * 20, False, id="one poll a minute"),
        pytest.param([60, 0, 0] * 10, False, id="three tools a minute"),
        pytest.param([60, 60, *[1] * 7], True, id="a burst after polls"),
        pytest.param([0] * 9, True, id="a call while the server is loading"),
    ],
)
def test_server_starts_only_after_a_burst_of_calls_which_are_declined(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, pauses_s: list[int], starts: bool
) -> None:
    monkeypatch.setattr(cli_server_process, "BEGIN_S", 0.0)
    path = tmp_path / "s"
    started = asyncio.Event()

    async def run(_self, _command):
        started.set()
        await asyncio.Future()

    async def run_ready_tasks() -> None:
        for _ in range(10):
            await asyncio.sleep(0)

    async def live() -> None:
        task = asyncio.create_task(cli_server_process.ToolsProcess(path, print, ["server"]).keep())
        await run_ready_tasks()
        assert path.stat().st_mode & 0o777 == 0o700
        for now in accumulate(pauses_s):
            monkeypatch.setattr(asyncio.get_running_loop(), "time", partial(float, now))
            reader, writer = await asyncio.open_unix_connection(path)
            assert await reader.read() == b""
            writer.close()
            await run_ready_tasks()
        task.cancel()

    monkeypatch.setattr(cli_server_process.ToolsProcess, "run", run)
    asyncio.run(live())
    assert started.is_set() == starts
