"""The exceptions that the controller's clients raise."""

from ipc import exit_codes


class ClientError(Exception):
    """A request was rejected or failed. `rc` is the exit code that the calling tool should use."""

    def __init__(self, rc: int, text: str, details: tuple[str, ...] = (), cause: str = "") -> None:
        super().__init__(text)
        self.rc = rc
        self.text = text
        self.details = details
        self.cause = cause
        """See `crmd.messages.Failed.cause`."""


class NotConnected(ClientError):
    """The controller is unreachable, or the connection was lost before the reply and the outcome is unknown."""

    def __init__(self, text: str) -> None:
        super().__init__(exit_codes.DISCONNECT, text)
