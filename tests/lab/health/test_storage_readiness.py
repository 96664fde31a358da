"""Health finds no false failover problem in the NFS, DRBD and GFS2 setups of the manual.

These services need their own kernels, so mock agents with the same names start them. The health checks run no agent.
"""

import re

import pytest

from tests.lab.debian_site import cluster
from tests.lab.wizard_pages import page
from tests.manual import block

pytestmark = pytest.mark.lab
MOCKED = ("nfsserver", "exportfs", "nfsnotify", "drbd", "controld", "Filesystem")
PREPARE = f"""
ip address replace 192.0.2.$(hostname | tr -d a-z)/24 dev eth0
touch /dev/sdb1 /dev/sdc1
mkdir /usr/lib/ocf/resource.d/mock; cd /usr/lib/ocf/resource.d/mock
cat >agent <<'END'
#!/bin/sh
state=/run/mock-$OCF_RESOURCE_INSTANCE
case $1 in
meta-data) echo '<resource-agent name="mock"><parameters/><actions/></resource-agent>' ;;
start | demote) echo 0 >$state; [ -z "$OCF_RESKEY_drbd_resource" ] || crm_master -l reboot -v 10000 ;;
promote) echo 8 >$state ;;
stop) rm -f $state ;;
monitor) exit $(cat $state || echo 7) ;;
esac
END
chmod +x agent
for name in {" ".join(MOCKED)}; do cp agent $name; done
"""


@pytest.mark.long(seconds=60, watches=("manage/health/failover_readiness/",))
def test_storage_setups_are_ready_to_fail_over():
    wizards = page("nfsserver"), page("drbd", "filesystem:directory", "filesystem:fstype")
    gfs2 = block("cluster-filesystems.md", "Enter the following in `crm configure`").text
    with cluster(2, engine="corosync") as site:
        site.everywhere(PREPARE)
        commands = "\n".join(each.command.replace("crm ", "crm -F ", 1) for each in wizards)
        site.do(f"cibadmin -Q >/run/draft.xml; export CIB_file=/run/draft.xml\n{commands}")
        text = site.do("CIB_file=/run/draft.xml crm configure show")
        text += gfs2.replace("sdb1", "sdc1").replace("/srv/data", "/srv/shared").partition("\n")[2]
        mocked = re.sub(rf"(primitive \S+) (?:ocf:\w+:)?({'|'.join(MOCKED)})\b", r"\1 ocf:mock:\2", text)
        site.do("crm -F --wait configure load update -", stdin=mocked)
        site.do("crm --wait configure property no-quorum-policy=freeze")

        states = {each["service"]: each["state"] for each in site.assert_ready_to_fail_over()["failover"]}

        assert states.keys() >= {"g-nfs", "drbd-data-clone", "storage-everywhere"}
        assert set(states.values()) <= {"ready", "not-checked"}
