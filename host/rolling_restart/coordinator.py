"""The background process of a rolling restart.

Do not rename this module. After a coordinator has upgraded its own node, it executes the new version by this name. So
does the systemd unit that it wrote before the upgrade.
"""

from __future__ import annotations

from contextlib import suppress

from crmd.client import Client, ClientError
from ipc.system.waiting import wait_for
from manage.nodes.rolling_restart import run_state, service
from manage.nodes.rolling_restart.coordinator import RECHECK_S, Coordinator
from manage.procedures import rolling_restart_record as record

PUBLISH_S = 300


def _publish_stop() -> None:
    """Mark a stopped run in the CIB. This is retried, because the node may still be joining after a boot."""

    def publish() -> bool:
        if (run := run_state.load()) is None or run.state != "stopped":
            return True
        with suppress(ClientError), Client.connect() as client, run.intending():
            client.apply([record.update(run.record)])
            return True
        return False

    wait_for(publish, PUBLISH_S, RECHECK_S)


def main() -> None:
    """Continue the stored run, if there is one."""
    with run_state.locked():
        if (run := run_state.load()) is not None and run.state == "running":
            with run.intending():
                Coordinator(run).run()
        service.remove()
    _publish_stop()


if __name__ == "__main__":
    main()
