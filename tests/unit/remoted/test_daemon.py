"""The remote node's daemon shuts down cleanly."""

import asyncio
import signal
import socket
import ssl
from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock

from crmd.daemon import cli_server_process
from ipc.files.node_directories import NodeDirectories
from remoted import daemon


def test_the_daemon_reaps_its_helper_before_the_event_loop_closes(tmp_path, monkeypatch):
    helpers, started, spawn = [], asyncio.Event(), asyncio.create_subprocess_exec

    async def spawn_and_record(*command, **options):
        helpers.append(await spawn(*command, **options))
        started.set()
        return helpers[0]

    async def serve(bound):
        directories = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path)
        await daemon.RemoteDaemon(directories, Mock(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), "").serve(bound)
        return helpers[0].returncode

    monkeypatch.setattr(asyncio, "create_subprocess_exec", spawn_and_record)
    monkeypatch.setattr(cli_server_process, "BEGIN_S", 0)
    monkeypatch.setattr(daemon, "ToolsProcess", lambda *given: cli_server_process.ToolsProcess(*given, ["cat"]))
    monkeypatch.setattr(cli_server_process, "_declining_calls", lambda _: nullcontext(AsyncMock()))
    monkeypatch.setattr(daemon.ExecutorProcess, "run", lambda _: started.wait())

    with socket.create_server(("127.0.0.1", 0)) as bound:
        bound.setblocking(False)
        assert asyncio.run(serve(bound)) == -signal.SIGKILL
