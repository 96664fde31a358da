"""Runs ansible.md with ansible-core over ssh. node4 is the control node, and uses the role from the package."""

import re

import pytest

from tests.lab import debian_13
from tests.lab.debian_site import Site, machines
from tests.lab.plain_site import DEADTIME_S
from tests.manual import block

WATCHED = (
    "docs/user/ansible.md",
    "packages/ansible/",
    "crmsh/levels/setup/cluster_init",
    "crmsh/levels/configuration/configure_apply.py",
)
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]
CONTROL, NODES = "node4", ("node1", "node2", "node3")
NEWEST = "ansible-core==2.22.*"
"""The newest supported version. The oldest is Debian 12's package."""
SECRET = "/lab/././power"
"""The lab's fence agent has no password, so the path of its socket is the secret."""
SETTINGS = """\
[defaults]
remote_user = root
gathering = explicit
interpreter_python = /usr/bin/python3
host_key_checking = false
verbosity = 3
[connection]
pipelining = true
"""


def prepare(site: Site, engine: str) -> None:
    site.install()
    site.allow_ssh()
    device = {"fence_ipmilan": "fence_lab", "ip={{ node }}-bmc username=admin password": "socket"}
    variables = f"bmc_password: {SECRET}\npacekeeper_engine: {engine}\n"
    files = {
        "ansible.cfg": SETTINGS,
        "inventory.ini": block("ansible.md", "List all cluster nodes").text,
        "cluster.crm": block("ansible.md", "a Jinja template")
        .replacing({**device, "10.0.0.100": "172.16.20.100"})
        .text,
        "site.yml": block("ansible.md", "Write the playbook").replacing({"password": "socket"}).text,
        "group_vars/all.yml": f"{variables}pacekeeper_fast_failover: true\n"
        f"pacekeeper_init_options: [-i, eth0, --deadtime={DEADTIME_S}]\n",
    }
    for name, text in files.items():
        site.do(f"mkdir -p group_vars; cat >{name}", CONTROL, stdin=text)


def play(site: Site, command: str, *, changed: int, error: str = "", unreachable: int = 0) -> str:
    """Run a playbook, and check its recap and that its verbose output contains no secret or token."""
    said = site.do(f"LC_ALL=C.UTF-8 {command} 2>&1 || true", CONTROL)
    _, found, recap = said.partition("PLAY RECAP")
    totals = [sum(map(int, re.findall(rf"{key}=(\d+)", recap))) for key in ("changed", "failed", "unreachable")]
    assert (bool(found), totals) == (True, [changed, bool(error), unreachable]), said[-6000:]
    assert error in said, said[-6000:]
    assert SECRET not in said
    assert re.findall("DEPRECATION WARNING.*", said) == []
    assert not re.search(r"([a-z2-7]{8}-){5}", said)
    return said


def build_and_correct_drift(site: Site, create: str, run: str) -> None:
    check = block("ansible.md", "## Finding and correcting drift").text.strip()
    play(site, f"{create} --check", changed=3)
    play(site, run, changed=0, error="to create one")
    play(site, create, changed=5)
    site.wait_online(*NODES)
    assert len(site.where("vip")) == 1
    play(site, run, changed=0)

    site.do("crm configure property stonith-enabled=false; crm node standby node3")
    site.do("rm /var/lib/pacekeeper/secrets/fence-node1/socket", "node2")
    assert re.search(r"(?m)^-.*stonith-enabled=false", play(site, check, changed=2))
    assert "stonith-enabled" in site.do("crm configure show")
    play(site, run, changed=2)
    assert "stonith-enabled" not in site.do("crm configure show")
    assert "node3: standby" in site.do("crm_mon -1")


def reinstall_first_host(site: Site) -> None:
    site.replace("node1")
    site.wait("node1 is fenced", lambda: site.lab.fencings and site["node1"].is_on)
    site.wait_running("vip", but_on="node1", on="node2")
    site.boot("node1")
    site.install(["node1"])
    site.do("install -D -m 600 /lab/id_rsa.pub .ssh/authorized_keys", "node1")
    site.do("rm -rf .ansible/cp", CONTROL)


def reject_incomplete_runs(site: Site, create: str) -> None:
    play(site, f"{create} --limit node1", changed=0, error="a cluster may be running on node2, node3")
    closed_port = """-e '{"ansible_port": "{{ 22 if inventory_hostname == \\"node1\\" else 9 }}"}'"""
    play(site, f"{create} {closed_port}", changed=0, error="a cluster may be running", unreachable=2)
    play(site, f"{create} {closed_port.replace('==', '!=')}", changed=0, unreachable=1)
    play(site, create, changed=0, error="add node1 to pacekeeper_replace")
    assert "state: new" in site.do("pacekeeper crm cluster info", "node1")


def replace_first_node(site: Site) -> None:
    play(site, block("ansible.md", "the node for one run").text.strip(), changed=1)
    site.says("crm cluster info", "members: node1, node2, node3", on="node1")


def remove_node_and_reject_its_own_cluster(site: Site, create: str) -> None:
    site.do("sed /node3/d inventory.ini >two.ini", CONTROL)
    play(
        site, block("ansible.md", "the inventory lacks it").text.strip().replace("inventory.ini", "two.ini"), changed=2
    )
    site.says("pacekeeper crm cluster info", "state: removed", on="node3")
    site.wait("node3 has finished leaving", lambda: not site.ask("pgrep -f '[f]arewell'", "node3"))
    site.do("pacekeeper crm cluster init -y -i eth0 -n shop", "node3")
    play(site, create, changed=0, error="node3 is not in one cluster with node1")
    play(site, f"{create} --limit node3", changed=0, error="another cluster may be running")
    site.do("crm cluster stop", "node3")
    site.do("sed '/node[12]/d' inventory.ini >one.ini", CONTROL)
    play(site, create.replace("inventory.ini", "one.ini"), changed=0, error="there are cluster files on node3")


@pytest.mark.long(seconds=300, watches=WATCHED)
@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
def test_role_builds_and_maintains_exactly_one_cluster(engine: str) -> None:
    create = block("ansible.md", "for the first run only").text.strip()
    run = block("ansible.md", "A normal run").text.strip()
    packages = ("ansible-core", "openssh-server", *(["corosync"] if engine == "corosync" else []))
    with machines(4, packages=packages) as site:
        prepare(site, engine)
        build_and_correct_drift(site, create, run)
        reinstall_first_host(site)
        if engine == "corosync":  # The role's refusals do not depend on the stack.
            replace_first_node(site)
            return
        reject_incomplete_runs(site, create)
        replace_first_node(site)
        remove_node_and_reject_its_own_cluster(site, create)


@pytest.mark.long(seconds=300, watches=WATCHED)
def test_role_works_with_the_newest_ansible() -> None:
    create = block("ansible.md", "for the first run only").text.strip()
    with machines(4, packages=("openssh-server",), kind=debian_13.Debian13Node) as site:
        debian_13.download_wheels(site.lab, NEWEST)
        site.do(
            "python3.15 -m venv venv; venv/bin/pip install --no-index --find-links /lab/wheels ansible-core", CONTROL
        )
        site.do("ln -s /root/venv/bin/ansible-playbook /usr/bin", CONTROL)
        prepare(site, "heartbeat")
        build_and_correct_drift(site, create, block("ansible.md", "A normal run").text.strip())
        remove_dead = block("ansible.md", "its services may run twice").text.strip()
        site.do("sed /node3/d inventory.ini >two.ini", CONTROL)
        play(site, remove_dead.replace("inventory.ini", "two.ini"), changed=0, error="it is a member")
        remove_node_and_reject_its_own_cluster(site, create)


@pytest.mark.long(seconds=120, watches=WATCHED)
def test_role_names_the_nodes() -> None:
    with machines(4, packages=("ansible-core", "openssh-server")) as site:
        prepare(site, "heartbeat")
        site.everywhere("hostname cloud")
        site.do("""echo 'pacekeeper_node_name: "{{ inventory_hostname }}"' >>group_vars/all.yml""", CONTROL)
        create = block("ansible.md", "for the first run only").text.strip()
        play(site, create, changed=5)
        site.wait_online(*NODES)
        play(site, f"{create} --limit node1 -e pacekeeper_node_name=other", changed=0, error="already the node node1")


def deploy_while_node3_is_down(site: Site, run: str) -> None:
    site.power_off("node3")
    site.do("rm -rf .ansible/cp", CONTROL)
    site.do("crm configure property stonith-enabled=false")
    play(site, run, changed=1, unreachable=1)
    assert "stonith-enabled" not in site.do("crm configure show")
    careful = "-e '{pacekeeper_apply_options: [--rollback, --settle=1s, --may-interrupt=]}'"
    site.do("crm configure property stonith-enabled=false")
    play(site, f"{run} --limit '!node3' -e bmc_password=/lab/./power {careful}", changed=2)
    site.boot("node3")
    site.wait_online(*NODES)
    site.says("cat /var/lib/pacekeeper/secrets/fence-node1/socket", "/lab/./power", on="node3")


def lose_node3_with_its_fence_device(site: Site) -> None:
    site.do("crm -w resource move vip node3; crm -w resource clear vip")
    site.do("crm resource secret fence-node3 set socket /lab/missing")
    site.power_cut("node3")
    site.says("crm_mon -1", "node3: UNCLEAN")


@pytest.mark.long(seconds=240, watches=WATCHED)
@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
def test_role_works_in_a_degraded_cluster(engine: str) -> None:
    remove = block("ansible.md", "the inventory lacks it").text.strip()
    remove_dead = block("ansible.md", "its services may run twice").text.strip()
    packages = ("ansible-core", "openssh-server", *(["corosync"] if engine == "corosync" else []))
    with machines(4, packages=packages) as site:
        prepare(site, engine)
        play(site, block("ansible.md", "for the first run only").text.strip(), changed=5)
        deploy_while_node3_is_down(site, block("ansible.md", "A normal run").text.strip())

        lose_node3_with_its_fence_device(site)
        site.do("sed -i /node3/d inventory.ini", CONTROL)
        permissive = "-e '{pacekeeper_apply_options: [--stop-removed]}'"
        play(site, f"{remove} {permissive}", changed=0, error="add node3 to pacekeeper_powered_off")
        assert "primitive fence-node3" in site.do("crm configure show")
        play(site, remove_dead, changed=3)
        assert "node3" not in site.do("crm configure show")
        site.wait_running("vip", but_on="node3")

        site.do("crm configure location home vip 100: node2")
        site.wait_running("vip", but_on="node1")
        site.do("sed -i /node2/d inventory.ini", CONTROL)
        play(site, remove_dead.replace("node3", "node2"), changed=0, error="it is a member")
        remove = remove.replace("node3", "node2")
        play(site, f"{remove} --check", changed=2)
        play(site, remove, changed=2)
        play(site, remove, changed=0)
        assert "node2" not in site.do("crm configure show")
        assert site.where("vip") == ["node1"]


@pytest.mark.long(seconds=180, watches=WATCHED)
def test_role_moves_a_service_to_a_new_node_and_removes_the_old_one() -> None:
    remove = block("ansible.md", "the inventory lacks it").text.strip().replace("node3", "node2")
    remove += " -e '{pacekeeper_apply_options: [--wait, --stop-removed]}'"
    with machines(4, packages=("ansible-core", "openssh-server")) as site:
        prepare(site, "heartbeat")
        site.do("sed -i /node3/d inventory.ini; echo 'location away vip -inf: node1' >>cluster.crm", CONTROL)
        play(site, block("ansible.md", "for the first run only").text.strip(), changed=4)
        site.wait_running("vip", but_on="node1")

        site.do("sed -i /node2/d inventory.ini", CONTROL)
        play(site, remove, changed=0, error="cannot move safely")
        assert "primitive fence-node2" in site.do("crm configure show")

        site.do("echo node3 >>inventory.ini", CONTROL)
        play(site, remove, changed=3)
        assert "node2" not in site.do("crm configure show")
        assert site.where("vip") == ["node3"]
