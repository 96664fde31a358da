"""Service reloads and tolerated monitor failures with real daemons, on each kind of node."""

import json
from contextlib import closing

import pytest

from lab.namespaces.lab import Lab, available
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable
from tests.lab import containers
from tests.lab.remote_nodes.test_remote_nodes import RemoteCluster

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(available()), reason=available() or "-")]

WATCHES = (
    "lrmd/service_reload.py",
    "lrmd/failure_tolerance.py",
    "crmd/dc/service_reloads.py",
    "manage/resources/operations/resource_reload.py",
)
PATH = "usr/lib/ocf/resource.d/lab/Reloading"
AGENT = """#!/bin/sh
state=/run/Reloading-$OCF_RESOURCE_INSTANCE
case $1 in
meta-data) echo '<resource-agent name="Reloading"><version>1.1</version><parameters><parameter name="word"/>
    </parameters><actions><action name="reload"/><action name="reload-agent"/></actions></resource-agent>' ;;
start|demote) echo 0 >$state ;;
promote) echo 8 >$state ;;
stop) rm -f $state ;;
monitor) exit $(cat $state || echo 7) ;;
reload) echo "$OCF_RESKEY_word" >>/run/reloaded; [ ! -e /run/on-reload ] || . /run/on-reload ;;
*) exit 3 ;;
esac
"""
CLONE = """primitive db ocf:lab:Reloading params word=hello op reload timeout=10s meta default-monitor=false
clone dbs db meta promotable=true
"""
SLEEPS = "[Service]\nExecStart=/bin/sleep infinity\n"
UNITS = {
    "plain.service": SLEEPS,
    "part.service": f"[Unit]\nPartOf=all.service\n{SLEEPS}ExecReload=/bin/mkdir /run/part-reloaded\n",
    "all.service": "[Unit]\nWants=part.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\n"
    "ExecStart=/bin/true\nExecReload=/bin/true\n",
    "web.service": f"{SLEEPS}ExecReload=/bin/mkdir /run/web-reloaded\n",
}
SCRIPT = """#!/bin/sh
state=/run/${0##*/}
case $1 in start) touch $state ;; stop) rm -f $state ;; status) [ -e $state ] || exit 3 ;; %s esac
"""


def reload(node, *words):
    ran = node.run(["crm", "resource", "reload", *words], check=False)
    return f"{ran.returncode} {ran.stdout}{ran.stderr}"


def install_agent(lab):
    for node in lab.nodes.values():
        script = f"cat >/{PATH} && chmod 755 /{PATH}"
        node.run(["sh", "-c", script], stdin=AGENT)


def tolerate(site, limit):
    monitor = f"op monitor interval=1s tolerated-failures={limit}"
    site.configure(f"primitive web ocf:lab:Logged params lab={site.lab.directory} {monitor}")
    site.here("crm_resource --wait")


def failures(site):
    health = json.loads(site.lab["node1"].run(["crm", "cluster", "health", "--json"], check=False).stdout)
    return {each["code"]: each["text"] for each in health["findings"] if each["code"].startswith("failures.")}


@pytest.mark.long(seconds=50, watches=WATCHES)
@pytest.mark.both_engines(seconds=50)
def test_members_and_a_remote_node():
    with Lab.create(["node1", "node2"]) as lab, closing((site := RemoteCluster(lab)).cluster):
        site.begin(fencing=True)
        node = lab["node1"]
        install_agent(lab)
        site.configure(CLONE)
        site.here("crm_attribute -N node1 -n master-db -v 10")
        report = json.loads(site.here("crm --json resource reload dbs"))["instances"]
        assert ([each["outcome"] for each in report], report[-1]["node"]) == (["reloaded"] * 3, "node1")
        assert [each.run(["cat", "/run/reloaded"]).stdout for each in lab.nodes.values()] == ["hello\n"] * 3
        for name in ("web", "power", "db7"):
            assert f"'{name}' does not support reloading" in reload(node, name)

        site.there("echo 'echo syntax error >&2; exit 6' >/run/on-reload")
        assert "reloading db on db7 failed: syntax error" in reload(node, "dbs")
        assert site.here("cat /run/reloaded") == "hello"
        site.there("echo 'rm $state' >/run/on-reload")
        assert "the monitor failed after the reload" in reload(node, "db", "db7")
        assert "the monitor failed before the reload" in reload(node, "db", "db7")
        site.here("crm node maintenance node2")
        assert "unmanaged or in maintenance" in reload(node, "dbs")
        site.here("crm node ready node2; crm resource stop dbs")
        assert reload(node, "dbs") == "1 ERROR: cannot reload 'dbs': it is not running\n"

        tolerate(site, 100)
        fault = lab.directory / "faults/web.monitor"
        fault.write_text("1\n")
        lab.wait_for("the warning", lambda: "told to fail" in failures(site).get("failures.tolerating", ""))
        site.machine.node.kill_daemon("lrmd")
        fault.unlink()
        lab.wait_for("the monitor succeeds", lambda: list(failures(site)) == ["failures.tolerated"])
        site.here("crm -w resource refresh web db7")
        assert (list(failures(site)), "db7 stop" in site.story()) == (["failures.ok"], False)
        tolerate(site, 2)
        before = len(site.story())
        fault.write_text("1\n")
        lab.wait_for("the recovery", lambda: "db7 stop" in site.story())
        assert (site.story()[before : before + 3], site.fenced()) == (["db7 monitor-fault"] * 3, [])


@pytest.mark.long(seconds=30, watches=WATCHES)
def test_bundle(make_cluster):
    containers.require_podman()
    node = make_cluster(2).lab["node1"]
    containers.set_up(node)
    containers.add_image(node, containers.IMAGE, containers.busybox(scripts={PATH: AGENT}))
    bundle = f"""primitive in ocf:lab:Reloading params word=inside op monitor interval=1s
bundle b podman image={containers.IMAGE} network=none primitive in
location not-there b resource-discovery=never -inf: node2
"""
    node.run(["crm", "-Fw", "configure", "load", "update", "-"], stdin=bundle)
    assert reload(node, "b").startswith("0 Reloaded in on b-0\n")
    assert node.run(["podman", "exec", "b-podman-0", "cat", "/run/reloaded"]).stdout == "inside\n"


@pytest.mark.long(seconds=20, watches=(*WATCHES, "lrmd/systemd/", "lrmd/classes/"))
@pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")
def test_units_and_init_scripts(tmp_path):
    with closing(Machine(tmp_path, UNITS)) as machine:
        machine.boot()
        scripts = {
            "script": "reload) mkdir $state-reloaded ;;",
            "silent": "",
            "usage": "*) echo 'Usage: start|stop|force-reload' ;;",
        }
        for name, case in scripts.items():
            machine.run("sh", "-c", 'cat >"$0"; chmod 755 "$0"', f"/etc/init.d/{name}", stdin=SCRIPT % case)
        agents = ["systemd:web", "systemd:plain", "service:all", *(f"lsb:{name}" for name in scripts)]
        primitives = "".join(f"primitive {agent.partition(':')[2]} {agent}\n" for agent in agents)
        group = "group site web plain all script silent usage meta default-monitor=false"
        machine.configure(f"property stonith-enabled=false\n{primitives}{group}")
        ran = machine.run("crm", "resource", "reload", "site")
        assert (ran.returncode, ran.stdout.split()[1::4]) == (0, ["web", "all", "script"]), ran.stderr
        for name in ("web", "all", "script"):  # The second mkdir fails.
            assert f"reloading {name} on node1 failed" in machine.run("crm", "resource", "reload", name).stderr
        machine.run("systemctl", "stop", "web")
        assert "before the reload: not running" in machine.run("crm", "resource", "reload", "web").stderr
        assert machine.run("systemctl", "is-active", "web").stdout == "inactive\n"
