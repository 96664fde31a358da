"""The executor's side of the exchange in which a monitor names the targets to watch. `ocf.lib.watch` is the agent's."""

import re
from dataclasses import replace

from ipc.immediate_monitor import ELAPSED_META, ELAPSED_VARIABLE, LINE_PREFIX
from lrmd.action_types import is_active_monitor
from lrmd.classes.agent_class import Launch
from lrmd.messages import Operation

_LINE = re.compile(rf"^{LINE_PREFIX}(.*)\n", re.MULTILINE)


def request_watch_lines(launch: Launch, operation: Operation) -> Launch:
    """Return the command with the variable that asks a built-in monitor for watch lines."""
    if not launch.module or not _may_watch(operation):
        return launch
    return replace(launch, environment={**launch.environment, ELAPSED_VARIABLE: operation.meta.get(ELAPSED_META, "")})


def split_watch_lines(errors: str, operation: Operation) -> tuple[str, tuple[str, ...]]:
    """Return an agent's standard error without its watch lines, and the contents of those lines."""
    if not errors or not _may_watch(operation):
        return errors, ()
    return _LINE.sub("", errors), tuple(_LINE.findall(errors))


def _may_watch(operation: Operation) -> bool:
    return is_active_monitor(operation) and not operation.container  # A container has its own pids.
