"""Runs from-pacemaker.md: replacing Corosync and Pacemaker, and rolling back, while a client uses the service."""

from pathlib import Path

import pytest

from tests.lab.adopted_site import ADDRESS, agree_to, outlives_a_power_cut_and_a_reboot, page_is_never_away
from tests.lab.debian_site import Site, machines
from tests.manual import block

NEEDED = ("sbin/corosync", "sbin/pacemakerd", "sbin/nginx", "bin/redis-server")
MISSING = [name for name in NEEDED if not Path("/usr", name).exists()]
WATCHES = (
    "manage/importers/pacemaker_and_heartbeat/",
    "crmsh/levels/stack/cluster_adopt.py",
    "docs/user/from-pacemaker.md",
)
pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1200),
    pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}"),
]

COROSYNC_CONF = """\
totem {
  version: 2
  cluster_name: shop
  transport: knet
  token: 12000
  crypto_cipher: aes256
  crypto_hash: sha256
}
nodelist {
  node {
    ring0_addr: node1
    name: node1
    nodeid: 1
  }
  node {
    ring0_addr: node2
    name: node2
    nodeid: 2
  }
}
quorum {
  provider: corosync_votequorum
  two_node: 1
}
"""
"""As `pcs cluster setup shop node1 node2` has it, with the names of the hosts."""
WITHOUT_NODELIST = """\
totem {
  version: 2
  token: 12000
  interface {
    ringnumber: 0
    bindnetaddr: 172.16.20.0
    mcastaddr: 239.255.1.1
  }
}
quorum {
  provider: corosync_votequorum
  expected_votes: 2
}
"""
"""Only Corosync 2 starts with such a file."""
CIB = """\
<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
<cluster_property_set id="options"><nvpair id="o1" name="stonith-enabled" value="false"/>
<nvpair id="o2" name="dc-deadtime" value="2s"/></cluster_property_set></crm_config>
<nodes/><resources>{resources}</resources><constraints>{constraints}</constraints>
<op_defaults><meta_attributes id="d"><nvpair id="d1" name="timeout" value="100s"/></meta_attributes></op_defaults>
</configuration><status/></cib>
"""
DAEMON = """\
#!/bin/sh
runs() { kill -0 "$(cat /run/daemon.pid)"; } 2>/dev/null
has_all() { [ "$OCF_RESKEY_password" = "$(cat /lab/password)" ] && [ "$PROXY $REGION" = "near north" ]; }
case $1 in
meta-data) echo '<resource-agent name="Daemon"><version>1.0</version><parameters><parameter name="password">
    <content type="string"/></parameter></parameters><actions/></resource-agent>' ;;
start) has_all && start-stop-daemon --start --oknodo -b -m -p /run/daemon.pid --exec /bin/sleep -- infinity ;;
stop) ! runs || kill "$(cat /run/daemon.pid)"; rm -f /run/daemon.pid ;;
monitor) runs || exit 7; has_all ;;
*) exit 3 ;;
esac
"""
"""An agent that needs a secret and two variables, and whose process stays in the control group of who started it."""
BESIDE_THE_CIB = """
mkdir -p /usr/lib/ocf/resource.d/site /var/lib/pacemaker/lrm/secrets/daemon
install /lab/Daemon /usr/lib/ocf/resource.d/site
cd /var/lib/pacemaker/lrm/secrets/daemon
echo first >password; printf first | md5sum | cut -d' ' -f1 >password.sign; chmod -R go= ..
echo PROXY=near >>/etc/default/pacemaker
"""
UNITS = {
    "paths.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n",
    "pacemaker.service.d/site.conf": (
        "[Unit]\nWants=paths.service\nAfter=paths.service\n[Service]\nEnvironment=REGION=north\nRestart=always\n"
    ),
}
AS_BOOTH = "crm_ticket -t 'T' -g --force -S owner -v17 -S expires -v2000000000 -S term -v3"
"""How booth grants a ticket."""
BOOTH_ADDRESS = "172.16.20.81"
PROCESSES = "cat /run/daemon.pid /run/nginx.pid /run/redis/redis-server.pid"


def primitive(name: str, agent: str, **parameters: str) -> str:
    standard, *provider, kind = agent.split(":")
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in parameters.items())
    return (
        f'<primitive id="{name}" class="{standard}" {"".join(f"provider={each!r}" for each in provider)} type="{kind}">'
        f'<instance_attributes id="{name}-i">{pairs}</instance_attributes>'
        f'<operations><op id="{name}-m" name="monitor" interval="5s"/></operations></primitive>'
    )


def start_pacemaker(site: Site, resources: str, constraints: str, corosync_conf: str = COROSYNC_CONF) -> None:
    """Debian's cluster, with our package beside it."""
    (site.lab.directory / "corosync.conf").write_text(corosync_conf)
    (site.lab.directory / "authkey").write_bytes(bytes(range(256)))
    (site.lab.directory / "cib.xml").write_text(CIB.format(resources=resources, constraints=constraints))
    site.everywhere(
        "rm -rf /var/lib/pacemaker/cib/* /var/lib/corosync/*\n"
        "install -m 600 /lab/corosync.conf /lab/authkey /etc/corosync\n"
        "install -m 600 -o hacluster -g haclient /lab/cib.xml /var/lib/pacemaker/cib\n"
        "systemctl enable --now corosync pacemaker"
    )
    site.install()
    site.wait_online()


def come_over(site: Site) -> None:
    for name in site.names:
        agree_to(site, block("from-pacemaker.md", "## Replacing Pacemaker and Corosync").commands, name)
    site.says("crm_mon -1", "Stack: pacekeeper", "Online: [ node1 node2 ]")
    site.do(block("from-pacemaker.md", "Then end maintenance mode:"))
    site.settle()


def go_back(site: Site) -> None:
    for name in site.names:
        agree_to(site, block("from-pacemaker.md", "## Rolling back to Pacemaker").commands, name)
    site.says("crm_mon -1", "Stack: corosync", "Online: [ node1 node2 ]")
    site.do(block("from-pacemaker.md", "end Pacemaker's maintenance mode:"))
    site.do("crm_resource --wait")


@pytest.mark.long(seconds=200, watches=WATCHES)
def test_pacemaker_cluster_migrates_and_rolls_back_without_downtime() -> None:
    members = [
        primitive("address", "ocf:heartbeat:IPaddr2", ip=ADDRESS, cidr_netmask="16"),
        primitive("daemon", "ocf:site:Daemon", password="lrm://"),
        primitive("cache", "lsb:redis-server"),
        primitive("web", "systemd:nginx"),
    ]
    with machines(units=UNITS) as site:
        (site.lab.directory / "Daemon").write_text(DAEMON)
        (site.lab.directory / "password").write_text("first")
        site.everywhere(BESIDE_THE_CIB)
        group = f'<group id="all">{"".join(members)}</group>'
        start_pacemaker(site, group, '<rsc_ticket id="t" rsc="all" ticket="T"/>')
        site.do(f"{AS_BOOTH}; attrd_updater -n master-db -U 70")
        serving = site.wait_running("web")
        with page_is_never_away(site):
            site.do("crm_resource --wait")
            before = site.do(PROCESSES, serving)

            (trial,) = block("from-pacemaker.md", "## Preparing the migration").commands
            told = site.do(f"{trial} 2>&1")
            for part in ("daemon/password", "granted tickets: T", "After=paths.service", "Restart= is not migrated"):
                assert part in told
            assert "maintenance-mode" not in site.do("cibadmin --query")

            come_over(site)
            assert "Failed" not in site.do("crm_mon -1")
            site.says("crm_mon -1A", "master-db")
            assert site.do("crm_ticket -t 'T' -G 'expires' --quiet").strip() == "2000000000"
            assert "runs-other-manager" not in site.do("crm configure show")
            assert "paths.service" in site.do("systemctl show heartbeat -p After")
            assert "heartbeat.service" in site.do("systemctl show nginx -p Before", serving)
            site.do("crm configure property batch-limit=7; crm_ticket -t U --grant --force")
            assert "would be rolled back" in site.do("crm cluster adopt --back --dry-run")
            site.everywhere("rm -r /var/lib/pacemaker/lrm/secrets/daemon")  # it has to come back from ours

            go_back(site)
            site.says("crm_attribute -t crm_config -n batch-limit --query", "value=7")
            site.says("attrd_updater -n master-db -Q", 'value="70"')
            assert site.do("crm_ticket -t U -G granted").strip() == "true"
            assert "heartbeat.service" not in site.do("systemctl show nginx redis-server -p Before", serving)
            assert "Failed" not in site.do("crm_mon -1")

            come_over(site)
            assert site.do(PROCESSES, serving) == before
        outlives_a_power_cut_and_a_reboot(site, "web")


@pytest.mark.long(seconds=90, watches=WATCHES)
@pytest.mark.skipif(not Path("/usr/sbin/boothd").exists(), reason="needs Debian's booth-pacemaker")
def test_booth_keeps_running_during_migration() -> None:
    booth = primitive("booth-ip", "ocf:heartbeat:IPaddr2", ip=BOOTH_ADDRESS, cidr_netmask="16")
    booth += primitive("booth", "ocf:pacemaker:booth-site")
    served = primitive("address", "ocf:heartbeat:IPaddr2", ip=ADDRESS, cidr_netmask="16")
    served += primitive("web", "systemd:nginx")
    with machines() as site:
        arbitrator = site.lab.client
        arbitrator.boot()
        text = f'site = {BOOTH_ADDRESS}\narbitrator = {arbitrator.address}\nticket = "T"\nexpire = 30\ntimeout = 1\n'
        for node in (*site.lab.nodes.values(), arbitrator):
            node.run(["tee", "/etc/booth/booth.conf"], stdin=text)
            node.run(["sysctl", "-q", "net.ipv6.conf.all.disable_ipv6=1"])  # see test_booth.py
        arbitrator.run(["boothd", "daemon"])
        groups = f'<group id="site">{booth}</group><group id="all">{served}</group>'
        start_pacemaker(site, groups, '<rsc_ticket id="t" rsc="all" ticket="T"/>')
        daemon = site.do("pidof boothd", holder := site.wait_running("booth"))
        site.do(f"booth grant -w -s {BOOTH_ADDRESS} T")
        site.wait_running("web")
        with page_is_never_away(site):
            come_over(site)
            expires = site.do("crm_ticket -t T -G expires --quiet")
            site.wait("booth renews the ticket", lambda: site.do("crm_ticket -t T -G expires --quiet") != expires)
        assert site.do("pidof boothd", holder) == daemon
        site.do(f"booth revoke -w -s {BOOTH_ADDRESS} T")
        site.wait("the service stops with the ticket", lambda: not site.where("web"))
        assert "Failed" not in site.do("crm_mon -1")


@pytest.mark.long(seconds=70, watches=("manage/importers/pacemaker_and_heartbeat/co",))
def test_ipv6_links_are_migrated() -> None:
    with machines() as site:
        for number, name in enumerate(site.names, start=1):
            site.do(f"ip address add fd00:20::{number}/64 dev eth0 nodad", name)
        conf = COROSYNC_CONF.replace("ring0_addr: node", "ring0_addr: fd00:20::")
        start_pacemaker(site, primitive("web", "systemd:nginx"), "", conf)
        serving = site.wait_running("web")
        site.do("/usr/sbin/crm_resource --wait")  # Pacemaker names the node while the start is under way
        before = site.do("cat /run/nginx.pid", serving)
        come_over(site)
        site.says("heartbeat status", "link ucast6 eth0: hears node")
        assert site.do("cat /run/nginx.pid", serving) == before


@pytest.mark.long(seconds=70, watches=("manage/importers/pacemaker_and_heartbeat/co",))
@pytest.mark.parametrize("has", ["only addresses", "no nodelist"])
def test_migration_works_with_incomplete_nodelist(has: str) -> None:
    with machines() as site:
        entries = "".join(f"  node {{\n    ring0_addr: {site.lab[name].address}\n  }}\n" for name in site.names)
        totem = "totem {\n  version: 2\n  transport: udpu\n  token: 12000\n}\n"
        conf = f"{totem}nodelist {{\n{entries}}}\n{COROSYNC_CONF[COROSYNC_CONF.index('quorum {') :]}"
        start_pacemaker(site, primitive("web", "systemd:nginx"), "", conf)
        serving = site.wait_running("web")
        site.do("/usr/sbin/crm_resource --wait")
        before = site.do("cat /run/nginx.pid", serving)
        if has == "no nodelist":
            site.everywhere(f"echo '{WITHOUT_NODELIST}' >/etc/corosync/corosync.conf")
        site.do("pacekeeper crm cluster adopt --dry-run")
        come_over(site)
        assert site.do("cat /run/nginx.pid", serving) == before
