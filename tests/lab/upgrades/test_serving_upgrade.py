"""Upgrades the package of release 1.2 under a client's load, with the upgrade check and the command of upgrade.md."""

import json
import re
import sys
from contextlib import contextmanager

import pytest

from tests.drivers.postgresql.cluster import missing
from tests.lab import debian_package
from tests.lab.debian_site import machines
from tests.lab.manual_service import starts
from tests.lab.plain_site import join_line
from tests.lab.released import RELEASE_1_1
from tests.lab.services.test_postgresql_manual import SHOP, sql, wait_served
from tests.lab.upgrades.test_upgrade_page import versions
from tests.manual import block

WATCHED = (
    "docs/user/upgrade.md",
    "packages/",
    "manage/nodes/rolling_restart/",
    "manage/installation/upgrade_check/",
    "ocf/IPaddr2.py",
)
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

AT_BOOT, ONLY = ADDRESSES = ("172.16.20.100", "198.51.100.5")
"""Two virtual IPs that look permanent: one is in the boot configuration, and one is its interface's only address."""
PUBLIC_LINK = """\
ip link add pub0 up type veth peer name far; ip link set far up arp off; ip route add 198.51.100.0/28 dev pub0
"""
BOOT_CONFIGURATION = f"""\
mkdir -p /etc/network
printf 'auto eth0:0\\niface eth0:0 inet static\\n address {AT_BOOT}/16\\n' >/etc/network/interfaces
"""
NODE_OPTION = """\
mkdir -p /etc/systemd/system/heartbeat.service.d; echo PCMK_node_start_state={} >/etc/default/adopted
printf '[Service]\\nEnvironmentFile=-/etc/default/adopted\\n' >/etc/systemd/system/heartbeat.service.d/adopted.conf
systemctl daemon-reload
"""
TO_UTF_16 = """\
cd /etc/ha.d; for file in ha.cf authkeys; do iconv -t utf-16 $file >/run/converted; cat /run/converted >$file; done
"""
MONITOR = "op monitor interval=10s timeout=60s"
SERVICE = f"""\
primitive listed ocf:pacekeeper:IPaddr2 ip={AT_BOOT} {MONITOR}
primitive only ocf:pacekeeper:IPaddr2 ip={ONLY} nic=pub0 {MONITOR}
primitive web ocf:pacekeeper:anything binfile=/usr/bin/python3 cmdline_options="-m http.server -d /srv 80" {MONITOR}
primitive one ocf:lab:Logged lab=/lab {MONITOR}
primitive role ocf:pacekeeper:Stateful {MONITOR} op monitor interval=9s timeout=60s role=Promoted
clone roles role meta promotable=true
group service listed only web one
location home service 100: node1
order primary-first Mandatory: roles:promote service:start
"""
"""Any stop or demotion would also stop `one`, which the lab's journal records."""
CLIENT = """
import http.client, os, sys, time
os.chdir(sys.argv[1])
while not os.path.exists("enough"):
    for address in sys.argv[2:]:
        try:
            connection = http.client.HTTPConnection(address, timeout=20)
            connection.request("GET", "/")
            result = connection.getresponse().status
        except Exception as error:
            result = repr(error)
        with open("requests", "a") as log:
            print(address, result, file=log)
    time.sleep(0.1)
"""
"""Unlike `lab.probe`, this client does not count a slow answer on a busy host as a failure."""


@contextmanager
def no_failed_request(site):
    client = site.lab.client
    client.ensure_on()
    client.run(["ip", "route", "add", ONLY, "via", AT_BOOT])
    site.says("ss -ltn", ":80 ")
    log = site.lab.directory / "requests"
    with client.spawn([sys.executable, "-c", CLIENT, str(log.parent), *ADDRESSES]) as process:
        try:
            site.wait("the client has begun", lambda: log.exists() or process.poll())
            assert process.poll() is None
            yield
            assert process.poll() is None
        finally:
            (site.lab.directory / "enough").touch()
    assert set(log.read_text().splitlines()) == {f"{address} 200" for address in ADDRESSES}


def installation(site, package):
    return f"dpkg --force-unsafe-io --install {site.bring(package)}"


def findings(site, command):
    document = json.loads(site.ask(f"{command} 2>/dev/null"))
    return {(each["code"], each["level"]) for each in document["findings"] if each["code"].startswith("upgrade.")}


def assert_addresses_move(site):
    site.do("crm -w node standby node1")
    site.wait_running("one", but_on="node1")
    assert [name for address in ADDRESSES for name in site.names if site[name].has_address(address)] == ["node2"] * 2


@pytest.mark.long(seconds=200, watches=WATCHED)
@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
def test_no_request_fails(engine):
    with machines(packages=["corosync"] if engine == "corosync" else []) as site:
        site.everywhere(PUBLIC_LINK + ("systemctl disable --now corosync" if engine == "corosync" else ""))
        site.install(package=debian_package.of_release())
        site.form(engine=engine)
        site.configure(SERVICE)
        assert site.wait_running("one") == "node1"
        site.do(BOOT_CONFIGURATION)
        site.everywhere(TO_UTF_16)
        old, install = versions(site), installation(site, debian_package.current())
        with no_failed_request(site):
            assert f"{AT_BOOT} of listed is also in /etc/network/interfaces" in site.do(install)
            assert "converted /etc/ha.d/authkeys from UTF-16" in site.do(install, "node2")
            site.do(block("upgrade.md", "Check all members"))
            site.do(block("upgrade.md", "Then restart the members"))
            assert len(versions(site) | old) == 2
            assert versions(site).isdisjoint(old)
            assert findings(site, "crm cluster health --json") == set()
            older = site.bring(debian_package.of_release())
            site.do(block("upgrade.md", "## Downgrading").replacing({"/root/older.deb": older}))
            assert versions(site) == old
        assert (starts(site), site.lab.fencings) == (1, [])
        assert_addresses_move(site)


ATTRIBUTE = f"""\
primitive flag ocf:pacemaker:attribute {MONITOR}
order flag-first Mandatory: flag service
location licensed service rule -inf: not_defined licence
"""
"""The service would stop if its node lost the agent's transient attribute, or the administrator's."""
LARGE = f"primitive filler ocf:pacekeeper:Dummy utilization {' '.join(f'u{each}=0' for each in range(700))} {MONITOR}\n"
"""With this many elements, a DC of release 1.2 cannot delete the mark of a node that has restarted."""
WRITER = """\
while [ ! -e "$1/enough" ]; do
    psql -At postgresql://shop:secret@172.16.20.110/postgres -c 'insert into visits default values' >>"$1/inserts" 2>&1
    sleep 0.5
done
"""


@contextmanager
def no_failed_insert(site):
    """Use this around `no_failed_request`, which also ends this client."""
    site.lab.client.ensure_on()
    sql(site, "node1", "create table visits (); grant insert on visits to shop")
    with site.lab.client.spawn(["sh", "-c", WRITER, "writer", str(site.lab.directory)]):
        try:
            yield
        finally:
            (site.lab.directory / "enough").touch()
    results = (site.lab.directory / "inserts").read_text().splitlines()
    assert set(results) == {"INSERT 0 1"}
    assert sql(site, "node2", "select count(*) from visits") == str(len(results))


BARE = re.sub(r" op monitor .*", "", SERVICE) + "primitive worker systemd:worker\n"
"""The service without operations, so that the new version adds its default monitors and timeouts."""
WORKER = """\
printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >/etc/systemd/system/worker.service; systemctl daemon-reload
"""
USERS = """\
for user in alice bob; do echo "$user-password" | crm cluster remote password $user; done
crm cluster remote role bob look
crm console token alice >/lab/token
crm cluster remote copy
"""
"""In release 1.2, both users have full access, because ACLs are disabled."""


def console_access(site, node):
    """Return the HTTP statuses of a query and of a change, for alice's password, alice's token and bob's password."""
    curl = (
        "curl -s -o /tmp/reply -w '%{http_code}' --cacert /etc/ha.d/remote/ca.pem -H 'Content-Type: application/json'"
    )
    api, found = "https://localhost:7630/api/v1", []
    logins = ("-u alice:alice-password", '-H "Authorization: Bearer $(cat /lab/token)"', "-u bob:bob-password")
    for number, login in enumerate(logins):
        request = f"{curl} {login} {api}"
        body = json.dumps({"action": "resource.unmanage" if number % 2 == 0 else "resource.manage", "name": "spare"})
        query, change = (site.do(f"{request}/{each}", node) for each in ("cluster", f"previews -d '{body}'"))
        if change == "200":
            body = json.dumps({"expect": json.loads(site.do("cat /tmp/reply", node))["expect"]})
            change = site.do(f"{request}/actions -d '{body}'", node)
        if change == "200":
            site.says("crm_resource -r spare --meta -g is-managed", "true" if number % 2 else "false")
        found.append((query, change))
    return found


def versions_in_use(site, names=()):
    """The folders from which any process runs."""
    found = site.everywhere("grep -osh 'pacekeeper/versions/[^/]*' /proc/[0-9]*/maps | sort -u", names)
    return {line.rpartition("/")[2] for text in found for line in text.split()}


@pytest.mark.long(seconds=260, watches=(*WATCHED, "crmd/recorded/surviving_attributes.py"))
@pytest.mark.skipif(bool(missing()), reason=missing() or "-")
@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
def test_no_request_fails_with_bare_primitives_postgresql_and_console_users(engine):
    with machines(packages=["corosync"] if engine == "corosync" else []) as site:
        site.everywhere(PUBLIC_LINK + ("systemctl disable --now corosync" if engine == "corosync" else ""))
        site.install(package=debian_package.of_release())
        site.form(engine=engine)
        site.everywhere(WORKER + "crm console enable; attrd_updater -n licence -U valid")
        site.do(USERS)
        site.configure(BARE + "primitive spare ocf:pacekeeper:Dummy\n" + ATTRIBUTE + LARGE)
        assert site.wait_running("one") == "node1"
        site.do("crm script run postgresql-ha node=node1 virtual-ip:ip=172.16.20.110")
        site.says("crm_attribute -l reboot -n master-db -G -N node2", "value=100\n")
        sql(site, "node1", SHOP)
        wait_served(site)
        old, since = versions(site), "select pg_postmaster_start_time()"
        started, workers = sql(site, "node1", since), site.everywhere("systemctl show -p MainPID worker")

        with no_failed_insert(site), no_failed_request(site):
            site.everywhere(installation(site, debian_package.current()))
            site.do(block("upgrade.md", "Check all members"))
            site.do(block("upgrade.md", "Then restart the members"))
            site.says("crm cluster health --all", "db is replicated from node1 to", "is synchronous")

        for name in site.names:
            site.says("ss -Hltn", ":7630", on=name)
            assert 'value="valid"' in site.do("attrd_updater -n licence -Q", name)
            assert console_access(site, name) == [("200", "200"), ("200", "200"), ("200", "403")]
        assert site.everywhere("systemctl show -p MainPID worker") == workers
        for resource in ("listed", "only", "web", "one", "role", "worker"):
            site.do(f"cibadmin -Q -A \"//lrm_resource[@id='{resource}']/*[@operation='monitor'][@interval>0]\"")
        assert versions_in_use(site) == versions(site) != old
        assert findings(site, "crm cluster health --json") == set()
        assert (starts(site), sql(site, "node1", since), site.lab.fencings) == (1, started, [])


@pytest.mark.long(
    seconds=200, watches=(*WATCHED, "heartbeat/tiebreak/arbiter_", "crmd/recorded/surviving_attributes.py")
)
def test_health_names_a_remote_node_and_an_arbiter_until_they_are_upgraded():
    def left_behind():
        found = json.loads(site.ask("crm cluster health --json 2>/dev/null"))["findings"]
        return [each["summary"].partition(" runs ")[0] for each in found if each["code"] == "upgrade.other-version"]

    members, remote, arbiter = ("node1", "node2"), "node3", "node4"
    with machines(4, packages=["openssh-server"]) as site:
        site.allow_ssh()
        site.install(package=debian_package.of_release())
        site.form(members)
        site.do(f"pacekeeper {join_line(site.do(f'crm cluster add --remote {remote}'))} -y", remote)
        site.do("install -Dm 600 /dev/stdin /etc/ha.d/authkeys", arbiter, stdin=site.do("cat /etc/ha.d/authkeys"))
        site.do(block("quorum.md", "start the arbiter and enable it"), arbiter)
        line = block("quorum.md", "Add the arbiter to ha.cf").replacing(
            {"third": arbiter, "192.0.2.7": site[arbiter].address}
        )
        for name in members:
            site.do("cat >>/etc/ha.d/ha.cf; heartbeat restart", name, stdin=line.text)
            site.wait_online(*members)
        site.configure(f"primitive one ocf:lab:Logged lab=/lab {MONITOR}\nlocation home one inf: {remote}")
        assert site.wait_running("one") == remote
        site.everywhere("attrd_updater -n licence -U valid", (*members, remote))

        install = installation(site, debian_package.current())
        site.everywhere(install, members)
        site.do(block("upgrade.md", "Then restart the members"))
        assert left_behind() == [remote, f"the arbiter {arbiter}"]

        site.everywhere(install, (remote, arbiter))
        site.wait("the arbiter has restarted", lambda: left_behind() == [remote])
        site.do(block("upgrade.md", "remote node in maintenance").replacing({"db7": remote}))
        site.says("crm_mon -X", f'<node name="{remote}" id="{remote}" online="true"')
        site.do(f"crm --wait node ready {remote}")
        assert left_behind() == []
        assert len(versions_in_use(site)) == 1
        assert site.do("attrd_updater -n licence -QA").count('value="valid"') == 3
        assert (starts(site), site.lab.fencings) == (1, [])


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_the_check_names_a_stored_level_and_a_node_that_would_not_start():
    with machines() as site:
        site.install(package=debian_package.of_release())
        site.form()
        site.configure(f"primitive one ocf:lab:Logged lab=/lab {MONITOR}")
        site.wait_running("one")
        site.do("pacekeeper compatibility 0.1\n" + NODE_OPTION.format("sleeping"))
        old, install = versions(site), installation(site, debian_package.current())

        output = site.do(install)
        assert "compatibility level '0.1'" in output
        assert "Do not restart this node" in output
        assert "Do not restart this node" not in site.do(install, "node2")
        harmful = ("upgrade.compatibility-level", "upgrade.cannot-start")
        assert findings(site, "pacekeeper upgrade-check --json") == {(each, "wrong") for each in harmful}
        assert {(each, "risk") for each in harmful} <= findings(site, "crm cluster health --json")
        assert "/etc/default/adopted:1: invalid" in site.ask("heartbeat restart")
        site.do(NODE_OPTION.format("default"))
        for options in ("", "--no-downtime"):
            assert "compatibility level '0.1'" in site.ask(f"crm cluster rolling-restart -y {options}")
        assert versions(site) == old

        site.do("rm /etc/ha.d/compatibility; crm cluster upgrade-check")
        site.do("heartbeat stop", "node2")
        assert "upgrade check" not in site.do(install, "node2")


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_a_cluster_before_release_1_2_must_install_it_first():
    with machines() as site:
        site.install(package=debian_package.of_release(RELEASE_1_1))
        site.form()
        old, install = versions(site), installation(site, debian_package.current())
        assert "Install 1.2 on all machines first" in site.ask(install)
        assert "1.1.0" in site.do("pacekeeper --version")

        # The daemons keep running 1.1 while the packages are replaced twice.
        site.everywhere(installation(site, debian_package.of_release()))
        for output in site.everywhere(install):
            assert "is running on node1 and node2" in output
            assert "Do not restart this node" in output
        assert findings(site, "crm --json cluster upgrade-check") == {("upgrade.unsupported", "wrong")}
        assert "Install 1.2 on all machines first" in site.ask("crm cluster rolling-restart --no-downtime -y")
        assert versions(site) == old

        assert ("upgrade.unsupported", "wrong") in findings(site, "crm cluster health --json")


@pytest.mark.long(seconds=60, watches=("manage/nodes/joining/", "ipc/version.py"))
def test_a_machine_before_release_1_2_cannot_join():
    with machines() as site:
        site.install(["node1"])
        site.install(["node2"], package=debian_package.of_release(RELEASE_1_1))
        site.form(["node1"])
        for options in ("", "--remote node2"):
            line = join_line(site.do(f"crm cluster add {options}"))
            assert "node2 runs version 1.1.0" in site.ask(f"pacekeeper {line} -y", "node2")
        assert "node2" not in site.do("crm configure show type:node type:primitive | grep -v pcmk_host_list")
