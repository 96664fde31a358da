"""Makes sbd start and stop with the node. Debian's sbd unit refuses manual control and follows only Corosync."""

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
"""The systemctl arguments that make the node's unit require sbd."""


def tie(engine: Engine) -> None:
    """Make the node require sbd, with the stop behaviour that its stack needs. Raises `PlacingError` and OSError."""
    write(DROP_IN, TEXTS[engine])
    if refusal := by_systemd.order(*REQUIRED):
        raise PlacingError(f"'systemctl {' '.join(REQUIRED)}' failed: {refusal}")
