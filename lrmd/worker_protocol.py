"""The protocol between the executor, the worker that starts agents, and the worker's reusable processes."""

import struct

import msgspec

REQUEST = struct.Struct("<cQ")
"""Executor to worker: kind and run id."""
SPAWN = b"S"
"""Starts an agent. `MODULE:HOME` follows (see `Launch`), and DESCRIPTORS file descriptors are attached."""
FREE, SPOILT = b"O", b"X"
"""The executor has finished with a run.

FREE allows reuse of its process. SPOILT forbids it, as a signal may be pending.
"""
MODULE_BYTES = 200
FOR_AGENT = 5
"""Descriptors for the agent: request, standard input, output, errors, gate."""
DESCRIPTORS = FOR_AGENT + 2
"""The worker also keeps the read ends of stdout and stderr."""

REPLY = struct.Struct("<cQqq")
"""Worker to executor: kind, run id, pid or 0, wait status or errno."""
BEGUN, ENDED, FAILED = b"B", b"E", b"F"

GO = b"g\n"
"""Written to the gate pipe to let a blocked agent start."""


class AgentCommand(msgspec.Struct, frozen=True):
    """The command, environment and user with which to run an agent.

    The executor passes them to the worker process in a file.
    """

    module: str
    """The module of a built-in Python agent. Empty for external programs."""
    argv: tuple[str, ...]
    environment: dict[str, str]
    rights: tuple[int, int, tuple[int, ...]] | None
    """The uid, gid and supplementary groups to switch to, or None to keep the current ones."""
