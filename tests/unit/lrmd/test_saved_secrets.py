"""A resource is stopped with the secrets from its start, which other users cannot read."""

import asyncio
import stat
from collections.abc import Coroutine
from pathlib import Path

from ipc.access.secret_files import MARK
from lrmd.messages import AgentName, Finished
from tests.unit.lrmd.process import ExecutorProcess, ocf_agent

AGENT = AgentName("ocf", "test", "Db")
MARKED = {"password": MARK}


def run(test: Coroutine[None, None, None]) -> None:
    asyncio.run(test)


def prepare(tmp_path: Path) -> tuple[Path, Path]:
    """An agent that writes down its password; that file and the one with the secret."""
    said = tmp_path / "said"
    ocf_agent(tmp_path / "ocf/resource.d/test/Db", f'echo "$1 $OCF_RESKEY_password" >>{said}')
    secret = tmp_path / "state/secrets/Db/password"
    secret.parent.mkdir(parents=True)
    secret.write_text("first\n", encoding="utf-8")
    return said, secret


def readable_by_others(directory: Path, text: str) -> list[Path]:
    files = [path for path in directory.rglob("*") if path.is_file() and not path.is_symlink()]
    return [path for path in files if text.encode() in path.read_bytes() and stat.S_IMODE(path.stat().st_mode) & 0o077]


def test_changed_secret_does_not_affect_the_running_resource(tmp_path: Path) -> None:
    async def body() -> None:
        async with ExecutorProcess.running(tmp_path) as node:
            said, secret = prepare(tmp_path)
            await node.run(AGENT, "start", MARKED)
            secret.write_text("second\n", encoding="utf-8")
            result = await node.run(AGENT, "stop", MARKED)
            assert result.operation.parameters == MARKED
            await node.run(AGENT, "start", MARKED)
            assert said.read_text(encoding="utf-8") == "start first\nstop first\nstart second\n"

    run(body())


def test_exit_reason_and_log_do_not_reveal_a_secret(tmp_path: Path) -> None:
    async def body() -> None:
        async with ExecutorProcess.running(tmp_path) as node:
            prepare(tmp_path)
            script = 'echo "ocf-exit-reason:cannot use $OCF_RESKEY_password" >&2; exit 1'
            ocf_agent(tmp_path / "ocf/resource.d/test/Db", script)
            assert (await node.run(AGENT, "start", MARKED)).exit_reason == "cannot use ******"
            assert "first" not in node.log()

    run(body())


def test_deleted_secret_survives_an_executor_restart_until_the_stop(tmp_path: Path) -> None:
    async def body() -> None:
        async with ExecutorProcess.running(tmp_path) as node:
            said, secret = prepare(tmp_path)
            await node.run(AGENT, "start", MARKED)
            node.kill()
            secret.unlink()
            assert [path.name for path in (tmp_path / "run/lrmd").glob("values-*")] == ["values-Db"]
            assert readable_by_others(tmp_path / "run", "first") == []
            node.start()
            await node.attach()
            # the resource has left the configuration: the order knows of no password
            node.order(AGENT, "stop")
            result = await node.expect(Finished)
            while result.operation.action != "stop":
                result = await node.expect(Finished)
            assert said.read_text(encoding="utf-8") == "start first\nstop first\n"
            assert list((tmp_path / "run/lrmd").glob("values-*")) == []
            assert "first" not in node.log()

    run(body())
