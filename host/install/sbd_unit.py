"""Makes sbd start and stop with the node. Debian's sbd unit refuses manual control and follows only Corosync."""

from __future__ import annotations

from pathlib import Path

from heartbeat import systemd_unit
from heartbeat.messages import Engine
from host.install.errors import InstallError
from host.install.system_files import write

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


def bind_to_node(engine: Engine) -> None:
    """Make Pacekeeper's systemd unit require sbd, and write the drop-in that sets how sbd is stopped.

    The drop-in depends on the cluster stack `engine`. Raises `InstallError` and OSError.
    """
    write(DROP_IN, TEXTS[engine])
    if refusal := systemd_unit.run_systemctl(*REQUIRED):
        raise InstallError(f"'systemctl {' '.join(REQUIRED)}' failed: {refusal}")
