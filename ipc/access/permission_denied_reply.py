"""The reply that a daemon sends when it denies a request."""

import msgspec


class NotPermitted(msgspec.Struct, frozen=True, tag=True):
    """The request was denied and not performed. `text` gives the reason for the user."""

    text: str
