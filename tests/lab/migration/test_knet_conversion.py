"""Converts a running udpu cluster to knet with the commands in corosync.md."""

import pytest

from tests.lab.debian_site import machines
from tests.lab.plain_site import DEADTIME_S
from tests.manual import block

pytestmark = pytest.mark.lab


@pytest.mark.long(seconds=90, watches=("manage/stack/corosync/knet_", "crmsh/levels/stack/knet_health.py"))
def test_both_nodes_return_on_knet():
    with machines(2, packages=("openssh-server",)) as site:
        site.install()
        site.allow_ssh()
        site.do(f"pacekeeper crm cluster init -y -N node2 -t udpu --deadtime {DEADTIME_S}")
        assert "status 1" in site.ask("crm cluster health knet; echo status $?")

        site.do(block("corosync.md", "The conversion needs Corosync 3"))

        site.wait_online()
        site.everywhere("corosync-cfgtool -s | grep 'transport knet' && grep udpu /etc/corosync/corosync.conf.bak")
        site.do("crm cluster health knet")
