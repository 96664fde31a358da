"""An asyncio client for the lrmd socket. Retries and request numbering are left to the caller."""

from collections.abc import AsyncIterator

from ipc.files.node_directories import NodeDirectories
from ipc.transport import unix_sockets
from lrmd.messages import ControllerToExecutor, ExecutorToController
from lrmd.wire import decode_from_executor, encode


class ExecutorClient:
    """A connection to this node's executor (lrmd).

    The controller identifies itself by sending `Hello("crmd")`, which is accepted only from root and the user that the
    cluster daemons run as. Any other client is treated as a command-line tool. Tools need not send `Hello`, and may
    only list agents and run their meta-data and validate-all actions.
    """

    def __init__(self, connection: unix_sockets.Connection) -> None:
        self._connection = connection

    @classmethod
    async def connect(cls, directories: NodeDirectories) -> ExecutorClient:
        """Connect once. Raises OSError when lrmd does not run."""
        return cls(await unix_sockets.connect(directories.lrmd_socket))

    def send(self, message: ControllerToExecutor) -> None:
        """Queue a message without blocking. If lrmd has exited, the message is dropped and `events` ends."""
        self._connection.send(encode(message))

    async def events(self) -> AsyncIterator[ExecutorToController]:
        """Yield the executor's messages until the connection closes. May raise `MalformedExecutorMessage`."""
        while (payload := await self._connection.receive()) is not None:
            yield decode_from_executor(payload)

    def close(self) -> None:
        self._connection.close()
