"""The executor warns if it runs agents in a container without the container's seccomp filter."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from lab.namespaces.lab import available
from lrmd.messages import AgentName, Execute, Finished, Operation
from tests.unit.lrmd.process import STAMP, ExecutorProcess, ocf_agent, script

pytestmark = pytest.mark.lab

INSTALL_FILTER = """
import ctypes, os, struct, sys
allow_all = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0x7FFF0000))
assert ctypes.CDLL(None).prctl(22, 2, struct.pack("HP", 1, ctypes.addressof(allow_all)), 0, 0) == 0
os.execvp(sys.argv[1], sys.argv[1:])
"""
FILTERED = (sys.executable, "-c", INSTALL_FILTER)
INIT = "mount --bind $0/image /usr/lib/ocf; echo ready; exec sleep 300"
PROBE = Operation("r@b-0", AgentName("ocf", "lab", "Agent"), "monitor", 0, 120_000, {}, container="b-podman-0")


@contextmanager
def container(place: Path, prefix: tuple[str, ...]) -> Iterator[None]:
    """Run an init process in new namespaces, with a mock podman that reports its pid."""
    command = [*prefix, "unshare", "--mount", "--pid", "--fork", "--mount-proc", "sh", "-ec", INIT, str(place)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as holder:
        assert holder.stdout.readline() == b"ready\n"
        pid = int(Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text())
        try:
            script(place / "podman", f"echo {pid}")
            yield
        finally:
            os.kill(pid, signal.SIGKILL)


@pytest.mark.parametrize(
    ("executor_prefix", "container_prefix", "warnings"),
    [(FILTERED, FILTERED, 1), ((), FILTERED, 0), (FILTERED, (), 0)],
    ids=["unreadable filter", "readable filter", "no filter"],
)
def test_an_unreadable_filter_is_logged_once_per_container_start(
    tmp_path: Path, executor_prefix: tuple[str, ...], container_prefix: tuple[str, ...], warnings: int
) -> None:
    if available() or not Path("/usr/lib/ocf").is_dir() or "Seccomp:\t0" not in Path("/proc/self/status").read_text():
        pytest.skip("this needs root without a seccomp filter, and /usr/lib/ocf")
    (agents := tmp_path / "image/resource.d/lab").mkdir(parents=True)
    ocf_agent(agents / "Agent", "grep Seccomp: /proc/self/status")

    async def scenario() -> None:
        environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        async with ExecutorProcess.running(tmp_path, executor_prefix, environment) as node:
            for starts in (1, 2):
                with container(tmp_path, container_prefix):
                    for request in range(3):
                        node.say(Execute(10 * starts + request, STAMP, PROBE))
                        assert (await node.expect(Finished)).output == "Seccomp:\t2"
                assert node.log().count("b-podman-0 without its seccomp filter") == starts * warnings

    asyncio.run(scenario())
