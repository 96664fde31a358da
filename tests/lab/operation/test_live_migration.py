"""Live migration between real nodes leaves the guest on one node, even if it is interrupted or fails."""

import pytest

from lab.namespaces.lab import Lab, available
from tests.drivers.testbed.recovery_checks import LOG
from tests.lab.conftest import KEYS, ha_cf

pytestmark = pytest.mark.lab

SOURCE, TARGET = NAMES = ["node1", "node2"]
AGENT = """#!/bin/sh
# As a hypervisor has it: when migrate_to is over the guest runs on the target. It waits while there is a file "hold".
cd "${OCF_RESKEY_room:-/}" || exit 5
here=on-$(uname -n)
case $1 in start|stop|migrate_*) echo "$1 $(uname -n)" >> journal;; esac
case $1 in
meta-data) cat <<'END'
<?xml version="1.0"?><resource-agent name="Guest" version="1"><version>1.0</version>
<longdesc lang="en">A guest.</longdesc><shortdesc lang="en">A guest</shortdesc><parameters><parameter name="room">
<longdesc lang="en">Shared.</longdesc><shortdesc lang="en">Shared</shortdesc><content type="string"/></parameter>
</parameters><actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="migrate_to" timeout="20s"/><action name="migrate_from" timeout="20s"/>
<action name="monitor" timeout="20s" interval="10s"/><action name="meta-data" timeout="5s"/></actions></resource-agent>
END
;;
start) for other in on-*; do [ -e "$other" ] && echo "started beside $other" >> journal; done; touch "$here";;
stop) rm -f "$here";;
migrate_to)
    while [ -e hold ]; do sleep 0.1; done
    mv "$here" "on-$OCF_RESKEY_CRM_meta_migrate_target" && ! rm fail 2> /dev/null;;
migrate_from|monitor) [ -e "$here" ] || exit 7;;
*) exit 3;;
esac
"""
WHOLE = [f"migrate_to {SOURCE}", f"migrate_from {TARGET}", f"stop {SOURCE}"]


class Hosts:
    def __init__(self, lab):
        self.lab = lab
        self.room = lab.shared_directory()

    def run(self, command):
        return self.lab[SOURCE].run(command.split()).stdout

    def configure(self, text):
        self.lab[SOURCE].run(["crm", "-F", "configure", "load", "update", "-"], stdin=f"{text}\n")

    def journal(self):
        return (self.room / "journal").read_text().splitlines()

    def where(self):
        """Where the guest is when the cluster has come to rest; the status says the same."""
        self.run("crm_resource --wait --timeout 10min")
        (host,) = [path.name.removeprefix("on-") for path in self.room.glob("on-*")]
        assert self.run("crm_resource -W -r guest -Q").split() == [host]
        return host

    def move(self, node):
        self.configure(f"location home guest inf: {node}")

    def meanwhile(self, command):
        """Do something amid a journey to the target; returns what the agent was called for."""
        (self.room / "journal").write_text("")
        (self.room / "hold").touch()
        self.move(TARGET)
        self.lab.wait_for("the guest is on its way", self.journal)
        self.run(command)
        (self.room / "hold").unlink()
        self.where()
        return self.journal()


@pytest.mark.long(
    seconds=15,
    watches=("pengine/status/migration_history.py", "pengine/transition/migration_announcements.py", "crmd/recorded/"),
)
@pytest.mark.parametrize("target", ["of today", "released"])
def test_guest_runs_on_exactly_one_node_after_each_migration(target, tmp_path, request):
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    (tmp_path / "Guest").write_text(AGENT)
    with Lab.create(NAMES) as lab:
        if target == "released":
            lab[TARGET].commands = request.getfixturevalue("released_commands")
        times = ha_cf(NAMES, initdead=30).replace("deadtime 1\n", "deadtime 15\n").replace("500ms", "10")
        lab.write_cluster_files(times, KEYS)
        lab.install_script(tmp_path / "Guest", "/usr/lib/ocf/resource.d/lab/Guest")
        lab.boot()
        lab.start()
        hosts = Hosts(lab)

        def status():
            return lab[SOURCE].run(["crm_mon", "-1"], check=False).stdout

        lab.wait_for("both are online", lambda: f"Online: [ {SOURCE} {TARGET} ]" in status())
        assert f"Current DC: {SOURCE}" in status()
        hosts.configure(
            f"property stonith-enabled=false\nprimitive guest ocf:lab:Guest params room={hosts.room} "
            "meta allow-migrate=true op monitor interval=10s timeout=120s op migrate_to timeout=600s "
            "op migrate_from timeout=120s op start timeout=120s op stop timeout=120s"
        )
        for node in (SOURCE, TARGET, SOURCE):
            hosts.move(node)
            assert hosts.where() == node

        assert hosts.meanwhile("crm_attribute -n cluster-delay -v 90s") == WHOLE
        hosts.move(SOURCE)
        assert hosts.where() == SOURCE

        for command, undo in (
            (f"crm_resource --ban -r guest -N {TARGET}", "crm_resource --clear -r guest"),
            (f"crm_standby -N {TARGET} -v on", f"crm_standby -N {TARGET} -v off"),
        ):
            _, *stops, start = hosts.meanwhile(command)
            assert (sorted(stops), start) == ([f"stop {SOURCE}", f"stop {TARGET}"], f"start {SOURCE}")
            hosts.move(SOURCE)
            hosts.run(undo)
            assert hosts.where() == SOURCE

        _, *stops, start = hosts.meanwhile(f"touch {hosts.room}/fail")
        assert (sorted(stops), start) == ([f"stop {SOURCE}", f"stop {TARGET}"], f"start {TARGET}")
        assert "Traceback" not in "".join(lab[name].file(LOG).read_text() for name in NAMES)
