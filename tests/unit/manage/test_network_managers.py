"""The settings with which systemd-networkd and NetworkManager keep a virtual IP."""

import pytest

from manage.health.node_checks import network_managers
from ocf.lib.netlink import KernelInterface

KEEP, DROP = "[Network]\nKeepConfiguration=static\n", "[Network]\nKeepConfiguration=dhcp\n"


@pytest.mark.parametrize(
    ("network", "drop_ins", "advised"),
    [
        ("[Network]\n#KeepConfiguration=yes\n; KeepConfiguration=yes", {}, "virtual-ip.conf"),
        ("[Link]\nKeepConfiguration=yes", {}, "virtual-ip.conf"),
        ("\ufeff[Network]\r\nDHCP=yes\r\n  KeepConfiguration = yes\r\n", {}, ""),
        ("[DHCP]\nCriticalConnection=true", {}, ""),
        (DROP, {"run/a.conf": KEEP}, ""),
        ("", {"run/a.conf": KEEP, "etc/a.conf": ""}, "virtual-ip.conf"),
        (KEEP, {"run/z.conf": DROP, "etc/virtual-ip.conf": KEEP}, "z.conf"),
    ],
)
def test_networkd_settings(tmp_path, monkeypatch, network, drop_ins, advised):
    monkeypatch.setattr(network_managers, "_NETWORKD_LINKS", str(tmp_path))
    monkeypatch.setattr(network_managers, "_NETWORKD_ROOTS", (tmp_path / "run", tmp_path / "etc"))
    monkeypatch.setattr(network_managers, "_NETWORK_MANAGER_ACTIVE", tmp_path / "absent")
    (tmp_path / "2").write_text(f"ADMIN_STATE=configured\nNETWORK_FILE={tmp_path}/lan.network\n")
    (tmp_path / "lan.network").write_text(network)
    for name, text in drop_ins.items():
        path = tmp_path / name.replace("/", "/systemd/network/lan.network.d/")
        path.parent.mkdir(parents=True)
        path.write_text(text)
    interface = KernelInterface(name="eth0", index=2, up=True, mac=b"", resolves=True, has_link=True, kind="")

    found = network_managers.about_network_managers(interface, ["vip"])

    assert [f"/lan.network.d/{advised}," in each.remedy.text for each in found] == [True] * bool(advised)


@pytest.mark.parametrize(
    ("configuration", "kind", "expected"),
    [
        ("", "ethernet", False),
        ("", "bond", True),
        ("[main]\nignore-carrier=*", "ethernet", True),
        ("[main]\nignore-carrier=eth1", "ethernet", False),
        ("[main]\nignore-carrier=except:interface-name:eth1", "ethernet", True),
        ("[main]\nignore-carrier=*,except:type:bond", "bond", False),
        ("[device-a]\nmatch-device=eth1;mac:02:00:00:00:00:0a\nignore-carrier=yes", "ethernet", True),
        ("[device]\nignore-carrier=yes\n[device-a]\nmatch-device=interface-name:e*\nignore-carrier=no", "vlan", False),
    ],
)
def test_network_manager_settings(configuration, kind, expected):
    device = {"interface-name": "eth0", "type": kind, "mac": "02:00:00:00:00:0A", "driver": "virtio_net"}
    assert network_managers.ignores_carrier(configuration, device) is expected
