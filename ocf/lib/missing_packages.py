"""Report a missing program with the command that installs it on this distribution."""

from typing import NoReturn

from ipc.system.linux_distribution import this_family
from ocf.agent import Exit, fail


def fail_not_installed(problem: str, package: str) -> NoReturn:
    """Abort the action with "not installed". `package` is the Debian name of the package."""
    fail(Exit.NOT_INSTALLED, f"{problem}. Run '{this_family().install(package)}'")
