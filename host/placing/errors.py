"""What goes wrong here."""

from __future__ import annotations

from ipc import exit_codes
from manage.ground.failure import Failure


class PlacingError(Failure):
    """Something on this machine is not as it has to be; the text says what, and what to do."""

    def __init__(self, text: str) -> None:
        super().__init__(exit_codes.ERROR, text)
