"""Tests Podman bundles, including recovery from container, daemon and host failures."""

import re
import time
from pathlib import Path

import pytest
from lxml import etree

from lab.namespaces.lab import Lab, available
from lab.namespaces.node import LabError, Node
from tests.drivers.testbed.remote_nodes import Machine, add_machine
from tests.lab import containers
from tests.lab.conftest import ClusterMaker, TestCluster, ha_cf
from tests.lab.containers import IMAGE
from tests.lab.failover_readiness import assert_ready_to_fail_over
from tests.manual import block

pytestmark = pytest.mark.lab

WATCHES = (
    "lrmd/containers/",
    "pengine/working_set/bundles.py",
    "crmd/dc/remote/",
    "crmd/dc/remote_lifecycle/",
    "crmsh/invocation/bundle_restrictions.py",
    "crmd/serving/remote_node_permissions.py",
)
INSIDE = """#!/bin/sh
state=$HA_RSCTMP/$OCF_RESOURCE_INSTANCE
case $1 in
meta-data) echo '<resource-agent name="In"><parameters><parameter name="password"/></parameters></resource-agent>' ;;
start)
    { env; echo node=$(crm_node -n); } >/tmp/environment
    for space in /proc/1/ns/*; do [ "$(readlink $space)" = "$(readlink /proc/self/ns/${space##*/})" ] || exit 1; done
    rights() { grep -E '^(Uid|Gid|Groups|Cap|NoNew|Seccomp)' /proc/$1/status; cat /proc/$1/limits /proc/$1/cgroup; }
    [ "$(rights 1)" = "$(rights self)" ] && attrd_updater -n started -U "$OCF_RESOURCE_INSTANCE" && touch $state ;;
stop) rm -f $state ;;
monitor) [ -e /tmp/hang ] && touch /tmp/hangs && sleep 600; [ -e $state ] || exit 7 ;;
esac
"""
AGENT = "/usr/lib/ocf/resource.d/lab/Inside"
REPLICATION = "crm_attribute --type crm_config --name in_REPL_INFO -s redis_replication"
PLAIN = f"""primitive in ocf:lab:Inside params password=hunter2 op monitor interval=1s timeout=600s
bundle b podman image={IMAGE} network=none options="--user=1234:99 --cap-add=NET_RAW" primitive in
"""
PROMOTABLE = f"""primitive st ocf:heartbeat:Stateful op monitor interval=2s role=Promoted \
op monitor interval=3s role=Unpromoted
bundle b podman image={IMAGE} replicas=2 promoted-max=1 network=none primitive st
"""


def with_podman(make_cluster: ClusterMaker) -> TestCluster:
    containers.require_podman()
    cluster = make_cluster(2)
    for node in cluster.lab.nodes.values():
        containers.set_up(node)
        containers.add_image(node, IMAGE, containers.busybox(scripts={AGENT[1:]: INSIDE}))
    return cluster


def with_remote_node(lab: Lab) -> Machine:
    lab.write_cluster_files(ha_cf(["node1"]), f"auth 1\n1 aes256-gcm {'5a' * 32}\n")
    machine = add_machine(lab, "db7")
    lab.boot()
    for each in lab.nodes.values():
        containers.set_up(each)
        containers.add_image(each, IMAGE, containers.busybox(scripts={AGENT[1:]: INSIDE}))
    lab.start(["node1"])
    machine.start()
    return machine


def configure(node: Node, lines: str) -> str:
    done = node.run(["crm", "configure"], stdin=f"{lines}commit\n")
    return done.stdout + done.stderr


def shown(node: Node) -> str:
    return node.run(["crm_mon", "-1r"], check=False).stdout


def status(node: Node) -> etree._Element:
    return etree.fromstring(node.run(["crm_mon", "--output-as=xml", "--inactive"]).stdout.encode())


def replicas(node: Node) -> list[tuple[str, str]]:
    """Role and host of what runs inside, and has not failed."""
    found = []
    for replica in status(node).iter("replica"):
        inner = replica.xpath("resource[@failed='false'][node/@name=../resource/@id]")
        hosts = replica.xpath("resource[contains(@resource_agent, 'podman')]/node/@name")
        found += [(each.get("role"), host) for each in inner for host in hosts]
    return sorted(found)


def wait_for_roles(cluster: TestCluster, node: Node, *roles: str) -> list[str]:
    """The hosts of these."""
    try:
        cluster.lab.wait_for(
            f"the replicas are {roles}", lambda: tuple(role for role, _ in replicas(node)) == roles, 90
        )
    except LabError as error:
        error.add_note(shown(node))
        raise
    node.run(["crm_resource", "--wait"])
    return [host for _, host in replicas(node)]


def identity(host: Node) -> str:
    return host.run(["podman", "ps", "--quiet"]).stdout


def failures(node: Node) -> list[str]:
    return sorted(each.get("op_key") for each in status(node).iter("failure"))


def test_agent_inherits_container_confinement_and_can_use_cluster_tools(make_cluster: ClusterMaker) -> None:
    cluster = with_podman(make_cluster)
    node = cluster.lab["node1"]
    configure(node, PLAIN)
    host = cluster.lab[wait_for_roles(cluster, node, "Started")[0]]

    def inside(line: str, *options: str) -> tuple[int, str]:
        done = host.run(
            ["podman", "exec", *options, "b-podman-0", "sh", "-c", f"PATH=/.pacekeeper/bin:$PATH; {line}"], check=False
        )
        return done.returncode, done.stdout + done.stderr

    said = inside("cat /tmp/environment")[1].splitlines()
    assert {"OCF_RESOURCE_INSTANCE=in", "node=b-0", "FROM_IMAGE=yes", "OCF_ROOT=/usr/lib/ocf"} <= set(said)
    assert not [line for line in said if line.startswith(("PACEKEEPER_", "HA_LOGFILE"))]
    assert node.run(["attrd_updater", "-Q", "-q", "-N", "b-0", "-n", "started"]).stdout == "in\n"
    odd = 'it\'s \\ $HOME "ä"'
    assert inside('crm_attribute -l forever -n odd -v "$ODD"; crm_attribute -qG -l forever -n odd', f"-eODD={odd}") == (
        0, f"{odd}\n",
    )  # fmt: skip
    assert inside("OCF_RESKEY_CRM_meta_container_attribute_target=host attrd_updater -n there -U 1") == (0, "")
    assert node.run(["attrd_updater", "-Q", "-q", "-N", host.name, "-n", "there"]).stdout == "1\n"
    assert inside("for each in $(seq 20); do crm_node -n & done | grep -c b-0") == (0, "20\n")
    assert re.fullmatch(r"[0-9a-f]{32}\n", inside("cibadmin -Q | cibadmin -5 -p")[1])
    assert "GuestOnline: [ b-0 ]" in inside("crm_mon")[1]
    for refused in ("cibadmin -E -f", "crm_mon --output-to /run/page", "crm_attribute -n stonith-enabled -v false"):
        code, text = inside(refused)
        assert (code, "not permitted in a bundle" in text or "in the bundle b-0 may not" in text) == (4, True), text
    assert inside(f"crm_attribute -N {host.name} -n standby -v on")[0] == 4
    assert inside(f"{REPLICATION} -v one; {REPLICATION} -v two; {REPLICATION} -qG") == (0, "two\n")
    assert inside("crm_resource -r in -g password") == (0, "******\n")
    assert "hunter2" not in inside("cibadmin -Q; crm_resource -r in -q; crm_mon --output-as=xml")[1]
    assert inside("grep Seccomp: /proc/1/status") == (0, "Seccomp:\t2\n")
    assert inside("crm_node -n", "--user=55")[0] == 4
    assert failures(node) == []

    node.run(["crm", "--wait", "resource", "stop", "b"])
    assert identity(host) == ""
    assert host.run(["find", "/var/lib/pacekeeper/bundles", "-mindepth", "1"]).stdout == ""
    assert b"@" not in (host.directories().run / "lrmd/order").read_bytes()


@pytest.mark.long(seconds=25, watches=WATCHES)
def test_killed_container_is_replaced_immediately(make_cluster: ClusterMaker) -> None:
    cluster = with_podman(make_cluster)
    node = cluster.lab["node1"]
    configure(node, PLAIN.replace("--cap-add=NET_RAW", "--security-opt=no-new-privileges"))
    for during_an_operation in (False, True):
        host = cluster.lab[wait_for_roles(cluster, node, "Started")[0]]
        before = identity(host)
        if during_an_operation:
            wait = "touch /tmp/hang; until [ -e /tmp/hangs ]; do sleep 0.1; done"
            host.run(["podman", "exec", "b-podman-0", "sh", "-c", wait])
        host.run(["podman", "kill", "b-podman-0"])
        # The container's own monitor comes once a minute.
        cluster.lab.wait_for("another container runs", lambda: identity(host) not in ("", before), 30)  # noqa: B023
    wait_for_roles(cluster, node, "Started")
    assert set(failures(node)) - {"in_monitor_1000"} == {"b-podman-0_monitor_60000"}
    assert cluster.lab.fencings == []


@pytest.mark.long(seconds=30, watches=WATCHES)
def test_primary_survives_daemon_crashes_and_fails_over_when_its_host_is_lost(make_cluster: ClusterMaker) -> None:
    cluster = with_podman(make_cluster)
    configure(cluster.lab["node1"], PROMOTABLE)
    names = wait_for_roles(cluster, cluster.lab["node1"], "Promoted", "Unpromoted")
    first, second = (cluster.lab[name] for name in names)
    before = identity(first), identity(second)
    for host, other, daemon in ((first, second, "crmd"), (second, first, "crmd"), (first, second, "lrmd")):
        pid = host.kill_daemon(daemon)
        cluster.lab.wait_for(f"{daemon} is back", lambda: set(host.daemon_pids(daemon)) - {pid} != set(), 30)  # noqa: B023
        time.sleep(3)
        assert wait_for_roles(cluster, other, "Promoted", "Unpromoted") == names
    assert (identity(first), identity(second)) == before
    assert failures(second) == []
    name = first.run(["podman", "ps", "--format", "{{.Names}}"]).stdout.strip()
    assert first.run(["podman", "exec", name, "/.pacekeeper/bin/crm_node", "-n"]).stdout == f"b-{name[-1]}\n"

    cluster.lab.power_cut(first.name)
    cluster.lab.wait_for("the other is promoted", lambda: replicas(second) == [("Promoted", second.name)], 60)
    assert [target for _, _, target in cluster.lab.fencings] == [first.name]
    assert identity(second) == before[1]
    second.stop()
    assert identity(second) == ""


@pytest.mark.long(seconds=15, watches=WATCHES)
def test_replicas_share_a_host_and_a_bundle_needs_no_primitive(make_cluster: ClusterMaker) -> None:
    cluster = with_podman(make_cluster)
    node = cluster.lab["node1"]
    node.run(["sh", "-c", "mkdir -p /srv/pages && echo hello >/srv/pages/index.html"])
    configure(
        node,
        f"""primitive d ocf:heartbeat:Dummy op monitor interval=1s
bundle b podman image={IMAGE} replicas=2 replicas-per-host=2 network=none storage \
storage-mapping id=own source-dir-root=/srv/own target-dir=/own primitive d
bundle web podman image={IMAGE} options=--init run-command="httpd -f -h /pages" \
network ip-range-start=172.16.20.100 host-netmask=16 host-interface=eth0 add-host=true port-mapping id=http port=80 \
storage storage-mapping id=pages source-dir=/srv/pages target-dir=/pages options=ro
location b-here b inf: node1
location web-here web inf: node1
""",
    )
    assert wait_for_roles(cluster, node, "Started", "Started") == ["node1", "node1"]
    assert node.run(["ls", "/srv/own"]).stdout.split() == ["b-0", "b-1"]
    assert node.run(["podman", "exec", "b-podman-1", "ls", "/run/resource-agents"]).stdout == "Dummy-d:1.state\n"
    assert (
        cluster.lab["node2"].run(["busybox", "wget", "-qO-", "http://172.16.20.100/"], timeout=20).stdout == "hello\n"
    )
    assert "172.16.20.100\tweb-0" in node.run(["podman", "exec", "web-podman-0", "cat", "/etc/hosts"]).stdout
    assert failures(node) == []


@pytest.mark.long(seconds=10, watches=("manage/configuration/checks/bundle_image_check.py",))
def test_verify_reports_programs_missing_from_an_image(make_cluster: ClusterMaker) -> None:
    containers.require_podman()
    node = make_cluster(1).lab["node1"]
    containers.set_up(node)
    lines = ""
    for name, programs in {"whole": "sh grep awk ps cat", "poor": "sh grep cat", "bare": "cat", "absent": ""}.items():
        if programs:
            containers.add_image(node, f"localhost/{name}:1", containers.with_libraries(*programs.split()))
        lines += f"primitive in-{name} ocf:heartbeat:Dummy\n"
        lines += f"bundle {name} podman image=localhost/{name}:1 primitive in-{name}\n"
    done = node.run(["crm", "configure"], stdin=f"{lines}verify\nrefresh\n")
    warning = r"localhost/(\w+):1 lacks programs that resource agents need: add (.*) to the image"
    assert re.findall(warning, done.stdout + done.stderr) == [("poor", "awk, ps"), ("bare", "sh")]


DATABASE = "172.16.20.101"
CLIENT = """n=0
while [ ! -e "$1/enough" ]; do
    n=$((n + 1))
    if PGCONNECT_TIMEOUT=2 timeout 3 "$2/psql" -q -h "$3" -U postgres -c "insert into rows values ($n)" 2>/dev/null
    then echo $n >>"$1/acknowledged"; else sleep 0.1; fi
done
"""


@pytest.mark.long(seconds=30, watches=WATCHES)
def test_postgresql_keeps_every_acknowledged_row(make_cluster: ClusterMaker) -> None:
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"), default=None)
    if programs is None:
        pytest.skip("postgresql is not installed")
    cluster = with_podman(make_cluster)
    lab, node = cluster.lab, cluster.lab["node1"]
    shared = lab.shared_directory()
    lab.directory.chmod(0o755)
    node.run(["install", "-d", "-o", "postgres", "-m", "700", f"{shared}/data"])
    prepare = f"""cd {shared}/data; {programs}/initdb -D . -A trust --locale=C --wal-segsize=1 -N
echo "listen_addresses = '*'" >>postgresql.conf; echo 'host all all 0.0.0.0/0 trust' >>pg_hba.conf
echo 'create table rows (n int)' | {programs}/postgres --single -D . postgres"""
    node.run(["runuser", "-u", "postgres", "--", "sh", "-ec", prepare])
    users = {name[1:]: Path(name).read_bytes() for name in ("/etc/passwd", "/etc/group")}
    users["etc/pam.d/runuser"] = b"auth sufficient pam_rootok.so\nsession required pam_permit.so\n"
    links = {name: f"usr/{name}" for name in ("bin", "sbin", "lib", "lib64")}
    links |= {f"etc/alternatives/{name}": str(Path("/usr/bin", name).resolve()) for name in ("awk", "which")}
    for each in lab.nodes.values():
        containers.add_image(each, "localhost/db:1", containers.files(users, links))
    configure(
        node,
        f"""primitive pg ocf:heartbeat:pgsql params pgctl={programs}/pg_ctl psql={programs}/psql pgdata=/data \
socketdir=/tmp start_opt="-k /tmp" op monitor interval=2s timeout=30s op start timeout=60s op stop timeout=60s
bundle db podman image=localhost/db:1 \
network ip-range-start={DATABASE} host-netmask=16 host-interface=eth0 port-mapping id=sql port=5432 \
storage storage-mapping id=usr source-dir=/usr target-dir=/usr options=ro \
storage-mapping id=data source-dir={shared}/data target-dir=/data primitive pg
""",
    )
    host = lab[wait_for_roles(cluster, node, "Started")[0]]
    (other,) = (each for each in lab.nodes.values() if each is not host)
    noted = shared / "acknowledged"
    noted.touch()

    def more_rows() -> None:
        count = len(noted.read_text().split())
        lab.wait_for("more rows are acknowledged", lambda: len(noted.read_text().split()) > count + 20, 90)

    lab.client.boot()
    client = lab.client.spawn(["sh", "-c", CLIENT, "sh", str(shared), str(programs), DATABASE])
    try:
        more_rows()
        host.run(["podman", "kill", "db-podman-0"])
        more_rows()
        lab.power_cut(host.name)
        more_rows()
    finally:
        (shared / "enough").touch()
        client.communicate(timeout=30)
    assert wait_for_roles(cluster, other, "Started") == [other.name]  # it takes rows before its agent's start ends
    rows = lab.client.run([f"{programs}/psql", "-h", DATABASE, "-U", "postgres", "-Atc", "select n from rows"]).stdout
    assert set(noted.read_text().split()) <= set(rows.split())


@pytest.mark.long(seconds=20, watches=(*WATCHES, "remoted/"))
def test_a_bundle_runs_on_a_remote_node() -> None:
    containers.require_podman()
    if reason := available():
        pytest.skip(reason)
    with Lab.create(["node1"]) as lab:
        cluster, node = TestCluster(lab, ["node1"]), lab["node1"]
        machine = with_remote_node(lab)
        lines = f"property stonith-enabled=false\n{machine.lines()}{PLAIN}location b-there b -inf: node1\n"
        node.run(["crm", "-F", "configure", "load", "update", "-"], stdin=lines)
        assert wait_for_roles(cluster, node, "Started") == ["db7"]
        assert node.run(["attrd_updater", "-Q", "-q", "-N", "b-0", "-n", "started"]).stdout == "in\n"
        assert "node=b-0\n" in machine.node.run(["podman", "exec", "b-podman-0", "cat", "/tmp/environment"]).stdout
        assert failures(node) == []

        before, joins = identity(machine.node), machine.log().count("now controls this remote node")
        node.kill_daemon("crmd")
        lab.wait_for(
            "the machine joins again", lambda: machine.log().count("now controls this remote node") > joins, 30
        )
        assert wait_for_roles(cluster, node, "Started") == ["db7"]
        assert identity(machine.node) == before

        machine.node.run(["podman", "kill", "b-podman-0"])
        lab.wait_for("another container runs", lambda: identity(machine.node) not in ("", before), 30)
        assert wait_for_roles(cluster, node, "Started") == ["db7"]
        node.run(["crm", "--wait", "resource", "stop", "b"])
        assert identity(machine.node) == ""


@pytest.mark.long(seconds=30, watches=(*WATCHES, "remoted/"))
def test_a_remote_node_is_fenced_before_its_replica_starts_elsewhere() -> None:
    containers.require_podman()
    if reason := available():
        pytest.skip(reason)
    with Lab.create(["node1"]) as lab:
        cluster, node = TestCluster(lab, ["node1"]), lab["node1"]
        machine = with_remote_node(lab)
        power = f"primitive power stonith:fence_lab params socket={lab.directory}/power pcmk_host_list=db7\n"
        lines = f"{power}{machine.lines('op start timeout=10s')}{PLAIN}location b-there b 100: db7\n"
        node.run(["crm", "-F", "configure", "load", "update", "-"], stdin=lines)
        lab.wait_for("it runs on the machine", lambda: replicas(node) == [("Started", "db7")], 60)
        inside = f"PATH=/.pacekeeper/bin:$PATH; {REPLICATION} -v one; {REPLICATION} -qG"
        inside += "; crm_attribute -N db7 -n standby -v on"
        done = machine.node.run(["podman", "exec", "b-podman-0", "sh", "-c", inside], check=False)
        assert (done.stdout, "in the bundle b-0 may not" in done.stderr) == ("one\n", True), done.stderr

        machine.node.run(["ip", "link", "set", "eth0", "down"])
        lab.wait_for("a container runs on the member", lambda: identity(node) != "", 90)
        assert [target for _, _, target in lab.fencings] == ["db7"]
        assert wait_for_roles(cluster, node, "Started") == ["node1"]
        assert node.run(["attrd_updater", "-Q", "-q", "-N", "b-0", "-n", "started"]).stdout == "in\n"
        assert [target for _, _, target in lab.fencings] == ["db7"]


@pytest.mark.long(seconds=30, watches=WATCHES)
def test_a_replica_is_found_when_its_host_is_restarted_in_maintenance(make_cluster: ClusterMaker) -> None:
    cluster = with_podman(make_cluster)
    node = cluster.lab["node1"]
    configure(node, PROMOTABLE)
    names = wait_for_roles(cluster, node, "Promoted", "Unpromoted")
    hosts = [cluster.lab[name] for name in names]
    before = [identity(host) for host in hosts]
    configure(node, "property maintenance-mode=true\n")
    for restarted in (hosts[:1], hosts[1:], hosts):
        for host in restarted:
            host.stop()
        for host in restarted:
            host.start()
        cluster.lab.wait_for("both are online", lambda: "Online: [ node1 node2 ]" in shown(node), 60)
        assert wait_for_roles(cluster, node, "Promoted", "Unpromoted") == names
        assert status(node).xpath("nodes/node[@online='true']/@name") == ["b-0", "b-1", "node1", "node2"], shown(node)
    configure(node, "property maintenance-mode=false\n")
    assert wait_for_roles(cluster, node, "Promoted", "Unpromoted") == names
    assert ([identity(host) for host in hosts], failures(node), cluster.lab.fencings) == (before, [], [])

    configure(node, "property maintenance-mode=true\n")
    hosts[1].stop()
    hosts[1].run(["podman", "kill", "--all"])
    hosts[1].start()
    cluster.lab.wait_for("both are online", lambda: "Online: [ node1 node2 ]" in shown(node), 60)
    wait_for_roles(cluster, node, "Promoted")
    configure(node, "property maintenance-mode=false\n")
    assert wait_for_roles(cluster, node, "Promoted", "Unpromoted") == names
    assert (identity(hosts[0]), cluster.lab.fencings) == (before[0], [])
    node.run(["crm", "--wait", "resource", "stop", "b"])
    assert [identity(host) for host in hosts] == ["", ""]


@pytest.mark.long(seconds=90, watches=(*WATCHES, "docs/user/bundles.md", "pengine/placement/bundle_promotion.py"))
@pytest.mark.parametrize("hosts", [3, 4], ids=["no-spare", "spare-host"])
def test_the_manuals_redis_keeps_its_data_through_moves_and_a_power_cut(make_cluster: ClusterMaker, hosts: int) -> None:
    containers.require_podman()
    programs = ("/bin/bash", "/usr/bin/redis-server", "/usr/bin/redis-cli", "/usr/bin/getent")
    if not all(Path(each).exists() for each in programs):
        pytest.skip("redis is not installed")
    cluster = make_cluster(hosts)
    lab, node = cluster.lab, cluster.lab["node1"]
    files = {name[1:]: Path(name).read_bytes() for name in programs}
    files["etc/passwd"] = b"root:x:0:0::/:/bin/sh\nredis:x:999:999::/:/bin/false\n"
    settings = {"etc/redis/redis.conf": "protected-mode no\ndir /var/lib/redis\nrepl-diskless-sync-delay 0\n"}
    image = containers.busybox(settings, files | containers.libraries(*programs))
    for number, each in enumerate(lab.nodes.values(), 1):
        containers.set_up(each)
        containers.add_image(each, "localhost/redis:7", image)
        each.run(["ip", "address", "add", f"192.168.1.{number}/24", "dev", "eth0"])
        each.run(["bash", "-c", block("bundles.md", "create a data directory").text])
    said = configure(node, block("bundles.md", "Then define the bundle").text)
    assert "the hosts have room for more replicas" in said if hosts == 4 else said == ""
    written = []

    def ask(host: Node, *words: str) -> str:
        address = re.findall(r"192\.168\.1\.13\d", host.run(["ip", "-brief", "address"]).stdout)[0]
        return node.run(["redis-cli", "-h", address, *words]).stdout.strip()

    def write(step: str, count: int) -> list[Node]:
        """Write to the primary, wait until all replicas have every write, and return their hosts, primary first."""
        found = [lab[name] for name in wait_for_roles(cluster, node, "Promoted", *["Unpromoted"] * (count - 1))]
        written.append(step)
        assert ask(found[0], "rpush", "steps", step) == str(len(written)), f"data was lost in the {step}"
        read = ("lrange", "steps", "0", "-1")
        lab.wait_for("all replicas have the data", lambda: all(ask(each, *read).split() == written for each in found))
        assert failures(node) == []
        return found

    _, target, _ = write("start", 3)
    assert_ready_to_fail_over(node)
    node.run(["crm", "--wait", "resource", "move", "caches", target.name], timeout=180)
    assert write("switchover", 3)[0] is target
    node.run(["crm", "--wait", "resource", "clear", "caches"], timeout=180)

    primary = write("clear", 3)[0]
    node.run(["crm", "--wait", "node", "standby", primary.name], timeout=180)
    assert primary not in write("standby", hosts - 1)
    node.run(["crm", "--wait", "node", "online", primary.name], timeout=180)

    write("return", 3)

    # One step of a rolling upgrade.
    upgraded = containers.busybox(settings | {"etc/version": "7.4"}, files | containers.libraries(*programs))
    for each in lab.nodes.values():
        containers.add_image(each, "localhost/redis:7.4", upgraded)
        each.run(["bash", "-ec", block("bundles.md", "Tag the new image on every host").text])
    restart = block("bundles.md", "restart the replicas one host at a time")
    node.run(["bash", "-ec", restart.replacing({"node1": write("tag", 3)[-1].name}).text], timeout=360)
    primary, node, last = write("upgrade", 3)
    version = "podman exec $(podman ps --quiet) cat /etc/version"
    versions = [each.run(["sh", "-c", version], check=False).stdout for each in (primary, node, last)]
    assert sorted(versions) == ["", "", "7.4"]

    lab.power_cut(primary.name)
    lab.wait_for("the primary's host is fenced", lambda: bool(lab.fencings), 90)
    lab.wait_for("its replica is gone", lambda: all(host != primary.name for _, host in replicas(node)), 90)
    write("power-cut", hosts - 1)
