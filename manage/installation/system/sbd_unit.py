"""Makes sbd start and stop with the node. Debian's sbd unit refuses manual control and follows only Corosync."""

from __future__ import annotations

from pathlib import Path

from heartbeat.messages import Engine
from ipc.system.programs import systemctl
from manage.installation.system.system_files import write
from stonith.sbd import NO_DELAY_FILE, SKIP_START_DELAY

DROP_IN = Path("/etc/systemd/system/sbd.service.d/heartbeat.conf")
TEXTS: dict[Engine, str] = {
    "heartbeat": """\
# sbd starts before the node and stops after it, but keeps running if heartbeat crashes.
[Unit]
Before=heartbeat.service
PartOf=heartbeat.service
""",
    "corosync": """\
# sbd starts before the node and runs as long as Corosync, because a lock manager may need to fence this machine.
[Unit]
Before=heartbeat.service
""",
}
REQUIRED = ["add-requires", "heartbeat.service", "sbd.service"]
"""The systemctl arguments that make the node's unit require sbd."""
START_DELAY_DROP_IN = DROP_IN.with_name("sbd_delay_start.conf")
START_S_DEFAULT = 90


def start_timeout_s(delay_s: int) -> int:
    """Return the TimeoutStartSec that sbd.service needs for a start delay."""
    return max(START_S_DEFAULT, delay_s * 6 // 5)


def start_delay_text(delay_s: int) -> str:
    """Return the drop-in for a start delay of `delay_s` seconds."""
    return f"""\
# Allow for SBD_DELAY_START, and apply that delay only to the first start after a boot.
[Service]
TimeoutStartSec={start_timeout_s(delay_s)}
EnvironmentFile=-{NO_DELAY_FILE}
ExecStartPost=-/bin/sh -c '{SKIP_START_DELAY}'
"""


def bind_to_node(engine: Engine) -> None:
    """Make Pacekeeper's systemd unit require sbd, and write the drop-in that sets how sbd is stopped.

    The drop-in depends on the cluster stack `engine`. Raises ProgramError and OSError.
    """
    write(DROP_IN, TEXTS[engine])
    systemctl(*REQUIRED)
