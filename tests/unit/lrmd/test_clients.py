"""Authentication of the controller on the executor's socket, and the permissions of other clients."""

import asyncio
from pathlib import Path
from typing import cast

import pytest

from ipc.access.peer_credentials import Credentials
from ipc.access.permission_table import ClientCategory
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.transport.unix_sockets import Connection
from lrmd.agent_finder import AgentFinder
from lrmd.agent_queries import OPEN_MAX, ToolQueries, ToolRun
from lrmd.client_connections import ExecutorClients
from lrmd.messages import (
    AgentName,
    Agents,
    ControllerToExecutor,
    ExecutorToController,
    Forget,
    Hello,
    KillOnce,
    ListAgents,
    OrderStamp,
    Ran,
    Refused,
    RunOnce,
)
from lrmd.wire import decode_from_executor, encode

DUMMY = AgentName("ocf", "heartbeat", "Dummy")
MEMBER = Credentials(pid=4711, uid=1001, gid=1001, groups=(105,))


class FakeConnection:
    """Says what it was given, then ends."""

    def __init__(
        self, *messages: ControllerToExecutor, who: ClientCategory = ClientCategory.ROOT, peer: Credentials = MEMBER
    ) -> None:
        self._payloads = [encode(cast(ExecutorToController, message)) for message in messages]
        self.who, self.peer = who, peer
        self.heard: list[ExecutorToController] = []
        self.is_closed = False

    async def receive(self) -> bytes | None:
        return self._payloads.pop(0) if self._payloads else None

    def send(self, payload: bytes) -> None:
        self.heard.append(decode_from_executor(payload))

    def set_frame_limit(self, frame_bytes: int) -> None: ...

    def close(self) -> None:
        self.is_closed = True


class Executor:
    """What the rest of the process is told."""

    def __init__(self, path: Path, *, may_change_user: bool = True) -> None:
        directories = NodeDirectories(path, path, path, path)
        self.happened: list[str] = []
        self.runs: list[ToolRun] = []
        self.killed: list[int] = []
        self.notes: list[Note] = []
        finder = AgentFinder(directories, path, {"HOME": "/root", "OCF_ROOT": str(path)})
        self.questions = ToolQueries(finder, self._begin, self.killed.append, may_change_user=may_change_user)
        self.clients = ExecutorClients(
            lambda message: self.happened.append(type(message).__name__),
            self._on_controller,
            self.questions,
            self.notes.append,
        )

    def _begin(self, run: ToolRun) -> object:
        self.runs.append(run)
        return lambda: None

    def _on_controller(self, *, connected: bool) -> None:
        self.happened.append("connected" if connected else "gone")

    def serve(self, *connections: FakeConnection) -> None:
        async def all_of_them() -> None:
            for connection in connections:
                await self.clients.serve(cast(Connection, connection))

        asyncio.run(all_of_them())


def test_repeated_hello_keeps_the_same_controller(tmp_path: Path) -> None:
    executor = Executor(tmp_path)
    fence = RunOnce(1, AgentName("stonith", "", "fence_x"), "metadata", 1000)
    executor.serve(FakeConnection(Hello("crmd"), fence, Hello("crmd")))
    assert executor.happened == ["connected", "Hello", "RunOnce", "Hello", "gone"]


@pytest.mark.parametrize("who", [ClientCategory.MEMBER, ClientCategory.OTHER])
def test_impostor_is_rejected_and_the_controller_stays_connected(tmp_path: Path, who: ClientCategory) -> None:
    executor = Executor(tmp_path)
    stamp = OrderStamp(1, 1, "n1", 1)
    liar = FakeConnection(
        Hello("crmd"), RunOnce(7, DUMMY, "start", 1000), KillOnce(8), Forget(9, stamp, "vip"), who=who
    )

    class Controller(FakeConnection):
        async def receive(self) -> bytes | None:
            payload = await super().receive()
            if payload is None:
                await executor.clients.serve(cast(Connection, liar))
            return payload

    controller = Controller(Hello("crmd"))
    executor.serve(controller)
    assert executor.happened == ["connected", "Hello", "gone"]
    assert not controller.is_closed
    assert [answer.request for answer in liar.heard if isinstance(answer, Refused)] == [0, 7, 8, 9]
    assert "only root and the daemons' user may act as controller" in cast(Refused, liar.heard[0]).reason
    assert [note.fields for note in executor.notes] == [{"pid": 4711, "uid": 1001}]


def test_agent_runs_with_the_requesters_privileges(tmp_path: Path) -> None:
    executor = Executor(tmp_path)
    executor.serve(
        FakeConnection(RunOnce(1, DUMMY, "validate-all", 1000), who=ClientCategory.MEMBER),
        FakeConnection(RunOnce(1, DUMMY, "validate-all", 1000)),
    )
    assert [run.user for run in executor.runs] == [MEMBER, None]
    assert ["HOME" in run.launch.environment for run in executor.runs] == [False, True]
    assert executor.killed == [run.run_id for run in executor.runs], "nobody waits for them any more"


def test_root_only_secret_is_not_passed_to_another_users_agent(tmp_path: Path) -> None:
    secret = tmp_path / "secrets" / "db" / "passwd"
    secret.parent.mkdir(parents=True)
    secret.write_text("hidden\n")
    ask = RunOnce(1, DUMMY, "validate-all", 1000, {"passwd": "lrm://"}, secrets_of="db")
    executor, member = Executor(tmp_path), FakeConnection(ask, who=ClientCategory.MEMBER)
    executor.serve(member, FakeConnection(ask))
    (answer,) = member.heard
    assert isinstance(answer, Ran)
    assert answer.exit_code
    assert "the value of passwd is a secret that only root may read" in answer.errors
    assert [run.launch.environment["OCF_RESKEY_passwd"] for run in executor.runs] == ["hidden"]


def test_only_group_members_may_list_agents(tmp_path: Path) -> None:
    executor = Executor(tmp_path)
    member, other = (
        FakeConnection(ListAgents(3, "ocf"), who=who) for who in (ClientCategory.MEMBER, ClientCategory.OTHER)
    )
    executor.serve(member, other)
    assert isinstance(member.heard[0], Agents)
    assert DUMMY in member.heard[0].names
    assert isinstance(other.heard[0], Refused)


def test_daemon_that_cannot_switch_user_suggests_an_alternative(tmp_path: Path) -> None:
    executor = Executor(tmp_path, may_change_user=False)
    member = FakeConnection(RunOnce(1, DUMMY, "validate-all", 1000), who=ClientCategory.MEMBER)
    executor.serve(member)
    assert executor.runs == []
    assert cast(Refused, member.heard[0]).reason.endswith("Run the agent directly")


def test_concurrent_agents_per_user_are_limited(tmp_path: Path) -> None:
    executor = Executor(tmp_path)
    asked = [RunOnce(number, DUMMY, "meta-data", 1000) for number in range(OPEN_MAX + 2)]
    member = FakeConnection(*asked, who=ClientCategory.MEMBER)
    executor.serve(member)
    assert len(executor.runs) == OPEN_MAX
    assert [answer.request for answer in member.heard] == [OPEN_MAX, OPEN_MAX + 1]
