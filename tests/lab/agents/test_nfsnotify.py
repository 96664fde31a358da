"""Test the nfsnotify agent with the real sm-notify. test_wizards_with_kernels.py adds a real server and client."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from tests.lab.agent_room import room
from tests.lab.warm_agents import warm_agents

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: network and mount namespaces"),
    pytest.mark.skipif(shutil.which("sm-notify") is None, reason="sm-notify is not installed (nfs-common)"),
]
CLIENT = "192.0.2.9"
SERVER = f"""
ip link set lo up; mount -t tmpfs run /run; mount -t tmpfs -o mode=755 state /var/lib/nfs
mount --bind -o ro /proc/sys /proc/sys; mount -t tmpfs kernel /proc/fs
for address in {CLIENT} 192.0.2.10 192.0.2.11; do ip address add $address dev lo; done
cd /var/lib/nfs; mkdir sm sm.bak
echo '0100007f 000186b5 00000003 00000010 {"0" * 32} {CLIENT} node1' >sm.bak/{CLIENT}
chown -R statd sm sm.bak
"""
"""sm-notify writes to the kernel, which is this machine's: there it finds nothing that it could write to."""
CALLERS = f"""
import socket
port = socket.socket(type=socket.SOCK_DGRAM)
port.bind(("{CLIENT}", 111))
port.settimeout(300)
seen = set()
while len(seen) < 2:
    seen.add(port.recvfrom(999)[1][0])
print(*sorted(seen))
"""


def test_clients_are_notified_from_each_address_and_their_records_survive_a_stop(tmp_path: Path) -> None:
    (tmp_path / "callers.py").write_text(CALLERS)
    parameters = {"source_host": "192.0.2.10,192.0.2.11"}
    with room(tmp_path) as place:
        place.run(SERVER)
        with warm_agents(place) as agents:
            results = [agents.call("nfsnotify", action, parameters) for action in ("monitor", "start", "monitor")]
            try:
                assert [each.code for each in results] == [7, 0, 0], results[1].reason
                assert place.run(f"{sys.executable} {tmp_path}/callers.py").split() == ["192.0.2.10", "192.0.2.11"]
            finally:
                assert agents.call("nfsnotify", "stop", parameters).code == 0
            assert agents.call("nfsnotify", "monitor", parameters).code == 7
            assert place.run("ls /var/lib/nfs/notify/192.0.2.10/sm.bak").split() == [CLIENT]
            place.run("umount /var/lib/nfs")  # nothing keeps it busy
            assert "is not an IP address" in agents.call("nfsnotify", "start", {"source_host": "../x"}).reason
