"""The health check's advice makes the real systemd-networkd and NetworkManager keep a virtual IP."""

import json
import re

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.testbed.systemd_node import PATH, SystemdNode, unavailable
from tests.lab.containers import download

pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=50, watches=("manage/health/node_checks/network_managers.py",))]

PACKAGES = ("network-manager", "libnm0", "libndp0", "libmm-glib0", "libteamdctl0", "libbluetooth3")
NETWORKD = r"""
printf '[Match]\nName=lan\n[Network]\nAddress=10.4.0.1/24\nLinkLocalAddressing=no\n' >/etc/systemd/network/lan.network
systemctl start systemd-networkd
"""
NETWORK_MANAGER = r"""
for each in /lab/*.deb; do dpkg-deb --fsys-tarfile $each | tar -x --keep-directory-symlink -C /; done
cd /etc/NetworkManager/conf.d
printf '[keyfile]\nunmanaged-devices=*,except:interface-name:lan\n[device-all]\nignore-carrier=no\n' >10-site.conf
systemctl daemon-reload; systemctl reload dbus; systemctl start NetworkManager
nmcli connection add type ethernet ifname lan con-name lan ip4 10.4.0.1/24; nmcli connection up lan
"""
CASES = {
    "systemd-networkd": (NETWORKD, "networkctl reconfigure lan; sleep 3"),
    "NetworkManager": (NETWORK_MANAGER, "ip link set switch down; sleep 9; ip link set switch up"),
}


@pytest.mark.parametrize("program", CASES)
def test_the_advice_protects_the_address(program):
    if reason := unavailable():
        pytest.skip(reason)
    setup, disturbance = CASES[program]
    with Lab.create(["n1"], SystemdNode, engine="heartbeat") as lab:
        if program == "NetworkManager":
            download(lab.directory, *PACKAGES)
        lab.write_cluster_files(
            "deadtime 20\ninitdead 40\nbcast eth0\nnode n1\n", f"auth 1\n1 aes256-gcm {'5a' * 32}\n"
        )
        lab["n1"].install_units({})
        lab.boot()

        def run(script):
            return lab["n1"].run(["sh", "-ec", f"PATH={PATH}; {script}"]).stdout

        def findings():
            found = json.loads(run("crm cluster health --json || true"))["findings"]
            return {each["code"]: each for each in found if each["code"].startswith("surroundings.")}

        def survives():
            lab.wait_for("lan is configured", lambda: "10.4.0.1/" in run("ip address"))
            return "10.4.0.100/" in run(f"ip address replace 10.4.0.100/24 dev lan; {disturbance}; ip address")

        lab.wait_for("n1 is online", lambda: "Online: [ n1 ]" in run("sleep 2; crm_mon -1 || true"))
        run(f"ip link add lan type veth peer name switch; ip link set switch up; {setup}")
        lab.wait_for("the address is removed", lambda: not survives())
        lab.wait_for("lan is configured", lambda: "10.4.0.1/" in run("ip address"))
        run("crm configure property stonith-enabled=false")
        run("crm configure rsc_defaults immediate-monitor=false")  # A recovery would hide the removal.
        run("crm -w configure primitive vip ocf:pacekeeper:IPaddr2 ip=10.4.0.100 op monitor interval=1h")

        finding = findings()["surroundings.address-removal"]
        assert finding["summary"] == f"{program} on n1 would remove the virtual IP of vip from lan"
        remedy = finding["remedy"]
        lines, file = re.findall("'.*?'", remedy["instruction"]), re.search(r"/etc/[^,]+", remedy["instruction"])[0]
        run(f"mkdir -p $(dirname {file}); printf '%s\\n' {' '.join(lines)} >>{file}")
        run(" ".join([remedy["action"], *remedy["arguments"]]))

        assert findings().keys().isdisjoint({"surroundings.address-removal", "surroundings.not-run"})
        assert "10.4.0.100/" in run("ip address")
        assert survives()
