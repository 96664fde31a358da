"""What the executor, the process that starts its agents, and that one's warm processes tell each other."""

import struct

import msgspec

REQUEST = struct.Struct("<cQ")
"""Executor to worker: kind and run id."""
SPAWN = b"S"
"""An agent is to run. The name of our module follows, if it is one, then a colon and its home; DESCRIPTORS come
with it."""
FREE, SPOILT = b"O", b"X"
"""The executor will have nothing more to do with a run's process, which may be used again; or may not, since it was
sent a signal that may not have arrived yet."""
MODULE_BYTES = 200
FOR_AGENT = 5
"""Descriptors for the agent: request, standard input, output, errors, gate."""
DESCRIPTORS = FOR_AGENT + 2
"""The ends of output and errors that are read from are kept by the worker."""

REPLY = struct.Struct("<cQqq")
"""Worker to executor: kind, run id, pid or 0, wait status or errno."""
BEGUN, ENDED, FAILED = b"B", b"E", b"F"

GO = b"g\n"
"""Opens the gate."""


class AgentCommand(msgspec.Struct, frozen=True):
    """What an agent's process is to become: the content of the request's file."""

    module: str
    """Of an agent that is written in Python and comes with us; empty for all others."""
    argv: tuple[str, ...]
    environment: dict[str, str]
    rights: tuple[int, int, tuple[int, ...]] | None
    """User, group and other groups, where they are not those of this process."""
