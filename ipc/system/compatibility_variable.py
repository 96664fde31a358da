"""The environment variables that determine the compatibility level. See `manage.common.compatibility`."""

import os

from ipc.files.node_directories import CONFIG_VARIABLE

VARIABLE = "PACEKEEPER_COMPATIBILITY"


def level_environment() -> dict[str, str]:
    """Return the variables that are set. They give a child process with a clean environment the same level."""
    return {name: os.environ[name] for name in (VARIABLE, CONFIG_VARIABLE) if name in os.environ}
