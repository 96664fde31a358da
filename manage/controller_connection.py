"""The parts of `LiveBackend` that need the controller's protocol, which commands on a CIB file do not import."""

from __future__ import annotations

from crmd.client import DEFAULT_TIMEOUT_S, Client, names_server
from crmd.messages import CibContent


def connect(timeout_s: float, user: str) -> Client:
    """Connect to the controller. A `timeout_s` of 0 selects the default. Raises ClientError."""
    return Client.connect(None, timeout_s or DEFAULT_TIMEOUT_S, user)


def is_remote() -> bool:
    """Return whether the environment selects a controller on another machine."""
    return names_server()


def is_filtered(client: Client) -> bool:
    """Return whether ACLs may hide part of the CIB. The controller reports this at the start of a subscription."""
    return next(each for each in client.watch() if isinstance(each, CibContent)).part is not None
