"""The exceptions that the controller's clients raise."""

from ipc import exit_codes
from ipc.tool_error import Failure


class ClientError(Failure):
    """A request to the controller was rejected or failed."""

    def __init__(self, rc: int, text: str, details: tuple[str, ...] = (), cause: str = "") -> None:
        super().__init__(rc, text, details)
        self.cause = cause
        """See `crmd.messages.Failed.cause`."""


class NotConnected(ClientError):
    """The controller is unreachable, or the connection was lost before the reply and the outcome is unknown."""

    def __init__(self, text: str) -> None:
        super().__init__(exit_codes.DISCONNECT, text)
