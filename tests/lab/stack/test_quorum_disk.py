"""The import preview's instructions for replacing a CMAN quorum disk work as printed."""

import re

import pytest

from tests.lab.debian_site import machines

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]
NODES, THIRD = ("node1", "node2"), "node3"
CLUSTER = """<cluster name="old"><clusternodes>
<clusternode name="node1"/><clusternode name="node2"/></clusternodes>
<quorumd device="/dev/quorum"><heuristic program="ping -c1 -w1 {router}"/></quorumd>
<rm><service name="shop"/></rm></cluster>"""
PREVIEW = "crm configure import - --dry-run"


def quoted(preview: str, beginning: str) -> list[str]:
    """What stands in quotes in the remark that begins so."""
    (remark,) = re.findall(rf"- {beginning}.*", preview.replace("\n#     ", " "))
    return re.findall(r"(?<!\w)'(.*?)'(?!\w)", remark)


@pytest.mark.long(seconds=90, watches=("manage/importers/cman/quorum_disk.py",))
def test_arbiter_or_ping_address_replaces_the_quorum_disk() -> None:
    with machines(3, packages=["openssh-server"]) as site:
        site.allow_ssh()
        site.install()
        site.form(NODES)
        address = site[THIRD].address
        preview = site.do(PREVIEW, stdin=CLUSTER.format(router=address))

        line, reload = quoted(preview, "if you have no arbiter")
        site.everywhere(f"echo {line} >>/etc/ha.d/ha.cf; {reload}", NODES)
        site.says("heartbeat status", f"ping {address}: answers")

        steps = quoted(preview.replace("NAME", THIRD).replace("ADDRESS", address), "replace the quorum disk's vote")
        copy, enable, line, restart = steps
        site.do(copy)
        site.do(f"pacekeeper {enable}", THIRD)  # Debian's heartbeat has the name there
        site.everywhere(f"echo {line} >>/etc/ha.d/ha.cf", NODES)
        for name in NODES:
            site.do(restart, name)
        for name in NODES:
            site.says("heartbeat status", f"arbiter {THIRD}: answers", on=name)
