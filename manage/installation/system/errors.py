"""The exception for installation errors."""

from __future__ import annotations

from ipc import exit_codes
from ipc.tool_error import Failure


class InstallError(Failure):
    """An installation step failed. The message gives the cause and, if possible, the fix."""

    def __init__(self, text: str) -> None:
        super().__init__(exit_codes.ERROR, text)
