"""The error of an action on the cluster."""

from ipc.tool_error import BackendError


class ActionError(BackendError):
    """A requested action cannot be performed. `rc` is the tool's exit code."""
