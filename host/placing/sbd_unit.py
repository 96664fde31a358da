"""How sbd's unit follows the node. Debian's can't be started or stopped by hand, and knows Corosync's service only."""

from __future__ import annotations

from pathlib import Path

from heartbeat import by_systemd
from heartbeat.messages import Engine
from host.placing.errors import PlacingError
from host.placing.system_files import write

DROP_IN = Path("/etc/systemd/system/sbd.service.d/heartbeat.conf")
TEXTS: dict[Engine, str] = {
    "heartbeat": """\
# sbd is there before anything runs and goes after the node was stopped, but stays where heartbeat dies.
[Unit]
Before=heartbeat.service
PartOf=heartbeat.service
""",
    "corosync": """\
# sbd is there before anything runs, and stays as long as Corosync: a lock manager may have this machine fenced.
[Unit]
Before=heartbeat.service
""",
}
REQUIRED = ["add-requires", "heartbeat.service", "sbd.service"]
"""For `systemctl`: no node runs without it."""


def tie(engine: Engine) -> None:
    """Let it start with the node, and end as an engine needs it. Raises PlacingError, OSError."""
    write(DROP_IN, TEXTS[engine])
    if refusal := by_systemd.order(*REQUIRED):
        raise PlacingError(f"'systemctl {' '.join(REQUIRED)}' failed: {refusal}")
