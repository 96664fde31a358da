"""The stop hook of the systemd units `pacemaker` and `heartbeat`: `python -m crmsh.tools.unit_end UNIT`."""

import os
import sys

from manage.installation.system import unit_stop_hooks


def main(unit: str) -> None:
    """When one of the systemd units `pacemaker` and `heartbeat` stops, stop the other too.

    An error from systemd is logged, but does not put the unit in the failed state.
    """
    if unit == unit_stop_hooks.PACEMAKER:
        refusal = unit_stop_hooks.on_pacemaker_stop()
    else:
        refusal = unit_stop_hooks.on_node_stop(ended_well=os.environ.get("SERVICE_RESULT") == "success")
    if refusal:
        sys.stderr.write(f"{refusal}\n")


if __name__ == "__main__":
    main(sys.argv[1])
