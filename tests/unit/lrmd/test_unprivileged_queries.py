"""A process that ran a built-in agent for an unprivileged user is not reused for the cluster's operations."""

import asyncio
import os
from pathlib import Path

import pytest

from ipc.access.peer_credentials import Credentials
from lrmd.agent_environment import ocf_environment
from lrmd.agent_processes import AgentProcesses, ProcessEnd
from lrmd.classes.agent_class import Launch
from lrmd.messages import AgentName, OcfExit, Operation

NOBODY = Credentials(pid=0, uid=65534, gid=65534, groups=())


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")
@pytest.mark.parametrize("query", ["meta-data", "validate-all"])
def test_operations_run_as_root_after_an_unprivileged_query(tmp_path: Path, query: str) -> None:
    state = tmp_path / "state"

    async def scenario() -> None:
        ends: asyncio.Queue[ProcessEnd] = asyncio.Queue()
        processes = AgentProcesses(lambda *_: None, ends.put_nowait, lambda *lost: pytest.fail(str(lost)))

        async def run(run_id: int, action: str, user: Credentials | None = None) -> ProcessEnd:
            parameters = {"state": str(state) if user is None else "/tmp/state"}
            operation = Operation("r", AgentName("ocf", "pacekeeper", "Dummy"), action, 0, 20_000, parameters)
            processes.spawn(run_id, Launch(("Dummy", action), ocf_environment(operation), "ocf.Dummy"), user=user)
            end = await asyncio.wait_for(ends.get(), 120)
            processes.release_run(run_id, signalled=False)
            return end

        processes.start_worker()
        processes.attach(asyncio.get_running_loop())
        try:
            assert (await run(1, query, NOBODY)).exit_code == OcfExit.OK
            started = await run(2, "start")
            assert started.exit_code == OcfExit.OK, started.errors
        finally:
            processes.close()

    asyncio.run(scenario())
    assert state.stat().st_uid == 0
