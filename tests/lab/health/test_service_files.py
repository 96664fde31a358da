"""The files of an application are compared and copied, and planned failovers and joins warn about them first."""

import json
import os
import re
from pathlib import Path

import pexpect
import pytest

from tests.lab.debian_site import cluster
from tests.lab.plain_site import join_line

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1200),
    pytest.mark.long(
        seconds=120, watches=("manage/resources/service_files/", "manage/health/failover_readiness/planned.py")
    ),
]

SHOP = r"""
mkdir -p /opt/shop/uploads /etc/shop /var/log/shop; chown shop /var/log/shop; cd /etc/systemd/system
echo TOKEN=confidential >/etc/shop/env; chmod 600 /etc/shop/env; echo picture >/opt/shop/uploads/1
chown shop /opt/shop/uploads; mkdir /opt/shop/cache; touch /opt/shop/cache/__init__.py /opt/shop/Gemfile.lock
head -c 5000000 /dev/urandom >/opt/shop/model.bin
echo 'import os, time; log = open(os.path.join("/var", "log", "shop", "out"), "a"); time.sleep(9999)' \
  >/opt/shop/server.py
printf '[Service]\nUser=shop\nEnvironmentFile=/etc/shop/env\nExecStart=/usr/bin/python3 /opt/shop/server.py\n' \
  >shop.service
printf '[Timer]\nOnCalendar=02:00\n' >nightly.timer
printf '[Service]\nType=oneshot\nExecStart=/usr/local/bin/nightly\n' >nightly.service
cp /bin/true /usr/local/bin/nightly
printf '[Unit]\nWants=worker@1.service\n' >>shop.service
printf '[Service]\nExecStart=/bin/sleep 9999\n' >worker@.service
systemctl daemon-reload
"""
GROUP = """
primitive shop systemd:shop op monitor interval=60s
primitive nightly service:nightly.timer op monitor interval=60s
group app shop nightly
"""


def health(site):
    site.settle()
    report = json.loads(site.ask("crm cluster health --json 2>/dev/null", "node1"))
    alarms = [each["text"] for each in report["findings"] if each["level"] in ("risk", "wrong")]
    return {each["service"]: each["state"] for each in report["failover"]}, "\n".join(alarms)


def decline_at_the_prompt(node, line):
    program, *arguments = node.command(["crm"])
    environment = {**os.environ, **node.environment()}
    with pexpect.spawn(program, arguments, env=environment, encoding="utf-8", timeout=120) as terminal:
        for prompt, answer in ((r"crm\(live", line), ("Continue anyway", "no"), ("nothing was changed", "")):
            terminal.expect(prompt)
            terminal.send(f"{answer}\r")


@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
def test_files_are_compared_copied_and_checked_before_a_failover(engine):
    with cluster(2, engine=engine, packages=["corosync"] * (engine == "corosync")) as site:
        site.do(f"useradd -r shop\n{SHOP}\ncrm node standby node2")
        site.configure(GROUP)
        site.do("crm -w node online node2")
        listed = site.do("crm resource files app")
        print(listed)  # noqa: T201 - pytest shows it with a failure
        assert {"/opt/shop", "/etc/shop", "/var/log/shop", "/usr/local/bin/nightly", "shop"} <= set(listed.split())

        refused = site.ask("crm resource copy-files app; echo status $?", "node2")
        assert re.search("there is no (user|group) shop.*status 1", refused, re.DOTALL), refused
        site.do("test ! -e /opt/shop; useradd -r shop", "node2")
        preview = site.ask("crm --dry-run resource copy-files app")
        assert ("node2: create /opt/shop" in preview, "nothing would" in preview) == (True, False), preview

        site.do("crm -w resource stop app")
        assert "--from NODE" in site.ask("crm resource copy-files app", "node2")
        assert "cannot run on node2" in site.ask("crm resource copy-files app --from node2", "node2")
        site.do("test -e /etc/systemd/system/shop.service; crm -w resource start app")
        site.do("test ! -e /opt/shop; crm resource copy-files app; test ! -e /opt/shop/uploads/1", "node2")
        site.do("test -e /opt/shop/cache/__init__.py -a -e /opt/shop/Gemfile.lock", "node2")
        site.do("crm resource diff-files app; crm resource cleanup")
        assert "/opt/shop/uploads is on the local disk of node1" in health(site)[1]
        for command in ("resource move app node2", "node standby node1", "--dry-run cluster rolling-restart"):
            assert re.search("without its data.*status 1", site.ask(f"crm {command}; echo status $?"), re.DOTALL)
        site.do("crm resource meta app set disposable-data /opt/shop/uploads")
        assert site.assert_ready_to_fail_over()["failover"][0]["state"] == "ready"

        site.do("echo TOKEN=outdated >/etc/shop/env; touch /etc/shop/extra; rm -r /var/log/shop", "node2")
        states, alarms = health(site)
        assert states == {"app": "blocked"}
        assert re.search("app may fail on node2.*/var/log/shop is missing", alarms), alarms
        for command in (
            "--dry-run resource move app node2", "--dry-run resource ban app node1", "--dry-run node standby node1",
            "cluster drill", "cluster drill node1", "--dry-run cluster rolling-restart", "resource diff-files app",
            "-n cluster drill --move node1",
        ):  # fmt: skip
            output = site.ask(f"crm {command}")
            assert "/etc/shop/env differs" in output, (command, output)
            assert not re.search("outdated|confidential", output + alarms)
        decline_at_the_prompt(site["node1"], "node standby node1")
        assert site.where("shop") == ["node1"]

        site.do("crm resource meta app set exclude-files /etc/shop/ext*")
        backup = json.loads(site.do("crm --json resource copy-files app"))["backups"]["node2"]
        assert site.do(f"test -e /etc/shop/extra; tar -xOf {backup} etc/shop/env", "node2") == "TOKEN=outdated\n"
        site.do("crm resource meta app delete exclude-files; crm resource copy-files app")
        site.do("test ! -e /etc/shop/extra", "node2")
        assert "WARNING" not in site.do("crm resource move app node2 2>&1")
        assert site.do("cat /etc/shop/env; systemctl is-active worker@1", "node2") == "TOKEN=confidential\nactive\n"
        assert site.ask("systemctl is-active worker@1", "node1") == "inactive\n"

        site.do("crm resource move app node1; crm resource meta shop set files '/srv/*.txt'; touch /srv/a.txt")
        assert "/srv/a.txt is missing" in health(site)[1]

        site.do("echo own >/srv/a.txt", "node2")
        site.configure("primitive other Dummy meta files=/srv/a.txt\nlocation away other -inf: node1")
        site.wait_running("other")
        assert "because other runs on this node" in site.ask("crm resource copy-files app")
        assert site.do("cat /srv/a.txt", "node2") == "own\n"


def test_a_join_refuses_a_running_copy_and_lists_the_missing_files():
    with cluster(1, packages=["nginx"]) as site:
        site.do("systemctl disable --now nginx; echo '# own' >/etc/nginx/conf.d/site.conf")
        site.configure("primitive web systemd:nginx op monitor interval=60s")
        site.wait_running("web")
        before, new = site.do("systemctl show -P MainPID nginx"), site.add()
        site.install([new])
        site.do("systemctl enable --now nginx", new)
        join = f"pacekeeper {join_line(site.do('crm cluster add'))} -y --standby"
        assert "run 'systemctl stop nginx.service'" in site.ask(join, new)
        site.do("test ! -e /etc/ha.d/ha.cf; systemctl stop nginx", new)
        output = site.do(f"{join} 2>&1", new)
        site.says("systemctl show -P Description nginx", "only by the cluster", on=new)
        assert re.search("web may fail on node2: /etc/nginx/conf.d/site.conf is missing", output), output
        site.do("crm resource copy-files web; test -e /etc/nginx/conf.d/site.conf", new)
        site.settle()
        assert site.do("systemctl show -P MainPID nginx") == before


def test_a_shared_disk_in_fstab_and_another_disk_are_reported():
    with cluster(2) as site:
        for node, disk in zip(site.names, (site.lab.shared_disk(20), site.lab.shared_disk(20)), strict=True):
            number = Path(f"/sys/block/{Path(disk).name}/dev").read_text().replace(":", " ")
            site.do(f"mknod /dev/sdb1 b {number}", node)
        site.configure("primitive fs Filesystem device=/dev/sdb1 directory=/srv fstype=ext4\nlocation home fs 1: node1")
        site.do("echo /dev/sdb1 /mnt ext4 defaults >>/etc/fstab", "node2")
        alarms = health(site)[1]
        assert "/etc/fstab on node2 mounts /dev/sdb1" in alarms
        assert "the filesystem UUID of /dev/sdb1 is" in alarms
