"""A warm process never reports one call's exit code for another call. The test takes the place of the worker."""

import os
import socket
import subprocess
import sys
from contextlib import contextmanager

import msgspec

from ipc.system import syscalls
from lrmd.worker_protocol import GO, AgentCommand
from tests.unit.lrmd.test_agent_processes import MODULE


@contextmanager
def warm_process(calls):
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    ours.settimeout(60)
    code = (
        f"import socket, sys; sys.path[:] = {sys.path!r}; from lrmd import python_agent_process as warm; "
        f"warm.CALLS = {calls}; warm.serve(socket.socket(fileno={theirs.fileno()}))"
    )
    with subprocess.Popen([sys.executable, "-c", code], pass_fds=[theirs.fileno()]) as process, ours:
        theirs.close()
        yield process, ours


def call(channel, action):
    """Return the exit code as one byte if the process offers to take another call, and nothing otherwise."""
    request, null = syscalls.memfd_create("request"), os.open(os.devnull, os.O_RDWR)
    gate, release = os.pipe()
    os.write(request, msgspec.msgpack.encode(AgentCommand(MODULE, ("agent", action), {}, None)))
    os.write(release, GO)
    socket.send_fds(channel, [b"c"], [request, null, null, null, gate])
    for descriptor in (request, null, gate, release):
        os.close(descriptor)
    return channel.recv(1)


def test_the_last_call_does_not_offer_the_process_for_reuse():
    with warm_process(calls=2) as (process, channel):
        assert call(channel, "nothing") == b"\0"
        assert call(channel, "an exit code") == b""
    assert process.returncode == 7


def test_a_call_that_cannot_be_read_does_not_inherit_the_previous_success():
    with warm_process(calls=10) as (process, channel):
        assert call(channel, "nothing") == b"\0"
        channel.send(b"c")  # The kernel drops the descriptors if it cannot allocate them.
    assert process.returncode == 1
