"""Simulated BMCs that record the time of each request."""

from collections.abc import Sequence
from pathlib import Path

from tests.lab import power_devices
from tests.lab.debian_site import Site

LOGIN = "lanplus=1 username=admin password=secret"
_CHASSIS_CONTROL = """\
#!/bin/sh
# Called by ipmi_sim as: board NODE get|set power [0|1]
read -r now _ </proc/uptime
case "$3 $4 $5" in
"get power ") request=status; if [ -e "/lab/$2.off" ]; then echo power:0; else echo power:1; fi ;;
"set power 0") request=off; python3 -IS /lab/power_devices.py "$@" && : >"/lab/$2.off" ;;
"set power 1") request=on; rm -f "/lab/$2.off" ;;
*) exit ;;
esac
echo "$now $2 $request" >>/lab/bmc.log
"""


class Bmcs:
    """One OpenIPMI simulator for each cluster node, running on the separate node `host`.

    Switching a node on does not boot it. A real server's self-test outlasts the failover, and a booting lab node would
    take CPU time from the survivors.
    """

    def __init__(self, site: Site, nodes: Sequence[str], host: str) -> None:
        self._lab = site.lab
        self.addresses = {node: f"172.16.20.{number}" for number, node in enumerate(nodes, 101)}
        site.bring(Path(power_devices.__file__))
        site.do("install /dev/stdin /usr/local/bin/power_devices; touch /lab/bmc.log", host, stdin=_CHASSIS_CONTROL)
        site.do("cat >controller", host, stdin=power_devices.CONTROLLER)
        for node, address in self.addresses.items():
            site.do(f"cat >{node}", host, stdin=power_devices.BOARD.format(node=node, address=address))
            site.do(f"ip address add {address}/16 dev eth0", host)
            site.do(f"systemd-run ipmi_sim -n -c /root/{node} -f /root/controller -s /run", host)

    def cut_power(self, node: str) -> None:
        """Cut a node's power. Its BMC stays reachable and reports that the node is off."""
        self._lab.power_cut(node)
        (self._lab.directory / f"{node}.off").touch()

    def switched(self, since_ms: int, *requests: str) -> set[str]:
        """Return the nodes whose BMC has received one of the requests, `off` or `on`."""
        lines = map(str.split, (self._lab.directory / "bmc.log").read_text().splitlines())
        return {node for seconds, node, request in lines if float(seconds) * 1000 >= since_ms and request in requests}
