"""Follow each wizard's instructions on Debian, and check that the service survives a failover and a reboot."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.lab.debian_site import Site, cluster
from tests.lab.wizard_pages import Page, page

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(seconds=90, watches=("manage/wizards/", "ocf/lib/web_server.py", "ocf/apache.py", "ocf/nginx.py")),
]
ADDRESS, DISK = "192.0.2.10", "/dev/sdb1"
AS_IN_THE_EXAMPLES = {
    "multi-user.target.d/examples.conf": "[Unit]\nWants=examples.service\n",
    "examples.service": "[Unit]\nBefore=heartbeat.service\n[Service]\nType=oneshot\nExecStart=sh -e /lab/examples\n",
}
EXAMPLES = f"""
ip address replace 192.0.2.$(hostname | tr -d a-z)/24 dev eth0
rm -f {DISK}; mknod {DISK} b $(cat /lab/disk-number)
"""
"""Gives a node the network and the disk that the examples name."""


def provide_examples(site: Site) -> None:
    """Give the nodes the examples' network and disk, and boot a client. They need the units AS_IN_THE_EXAMPLES."""
    disk = Path(site.lab.shared_disk(400))
    number = Path(f"/sys/block/{disk.name}/dev").read_text()
    (site.lab.directory / "disk-number").write_text(number.replace(":", " "))
    (site.lab.directory / "examples").write_text(EXAMPLES)
    site.everywhere("systemctl restart examples")
    site.lab.client.boot()
    site.lab.client.run(["ip", "address", "add", "192.0.2.9/24", "dev", "eth0"])


@pytest.fixture(scope="module")
def formed() -> Iterator[Site]:
    """Two nodes and a client."""
    with cluster(2, units=AS_IN_THE_EXAMPLES) as made:
        provide_examples(made)
        yield made


@pytest.fixture
def site(formed: Site) -> Iterator[Site]:
    """Without services, and with a new filesystem on the disk."""
    formed.do(f"mkfs.ext4 -q -F -d {formed.lab.shared_directory('from the disk')} {DISK}")
    formed.lab.fencings.clear()
    before = formed.do("crm configure show")
    yield formed
    formed.boot()
    formed.wait_online()
    formed.do("crm --wait configure property stop-all-resources=true")
    formed.do("crm --force --wait configure load replace -; crm resource cleanup", stdin=before)
    # Without their resources, the enabled units would start at the next test's reboot.
    formed.everywhere("for unit in apache2 nginx haproxy postgresql; do systemctl disable --now $unit || true; done")
    assert formed.lab.double_mounts == []


def install(site: Site, package: str) -> None:
    """Debian's packages enable their units and start them."""
    if not Path(f"/var/lib/dpkg/info/{package}.list").exists():
        pytest.skip(f"needs Debian's {package}")
    if package != "resource-agents":  # which has none
        site.everywhere(f"systemctl enable --now {package}")


def follow(site: Site, told: Page) -> None:
    for package in told.packages:
        install(site, package)
    for nodes, commands in told.steps:
        site.everywhere(commands, {"each": site.names, "one": site.names[:1], "each other": site.names[1:]}[nodes])
    said = site.do(f"{told.command} 2>&1")
    assert "WARNING" not in said, said
    site.settle()  # `wait_running` also accepts a pending start.


def client(site: Site, line: str) -> str:
    return site.lab.client.run(["sh", "-c", line], check=False).stdout


def get(site: Site, path: str = "/") -> str:
    return client(site, f"curl --silent --noproxy '*' --max-time 5 http://{ADDRESS}{path}")


def survives(site: Site, resource: str, serves: Callable[[], bool], unit: str = "") -> None:
    """A power cut where it runs, then a reboot where it runs then. Nothing fails, and no boot starts the `unit`."""

    def served() -> str:
        site.wait_online()
        site.settle()  # it may go back to a node that has returned
        node = site.wait_running(resource)
        site.wait(f"the client is served by {node}", serves)
        status = site.ask("crm_mon -1rf")
        assert not any(word in status for word in ("Failed", "FAILED", "fail-count")), status
        return node

    first = served()
    site.assert_ready_to_fail_over(first)
    site.power_cut(first)
    second = next(name for name in site.names if name != first)
    site.wait(f"{first} is reset", lambda: site[first].is_on)
    site.boot(first)
    site.wait(f"{second} has taken over", lambda: site.lab.fencings and serves())
    now = served()
    site.power_off(now, "systemctl reboot")
    site.wait("the client is served meanwhile", serves)
    site.boot(now)
    now = served()
    site.assert_ready_to_fail_over(now)
    assert len(site.lab.fencings) == 1
    for idle in set(site.names) - {now} if unit else ():
        assert site.ask(f"systemctl is-active {unit}", idle).strip() == "inactive"


def rotates(site: Site, resource: str, rules: str, log: str, ask: Callable[[str], object]) -> None:
    """After Debian's own rotation, what a client does is in the new file, and the old one is let go."""
    node = site.wait_running(resource)

    def is_logged(word: str) -> bool:
        ask(word)
        return word in site.ask(f"cat {log}", node)

    site.wait("it is logged", lambda: is_logged("before-rotation"))
    site.do(f"logrotate --force /etc/logrotate.d/{rules}", node)
    site.wait("the new log is written", lambda: is_logged("after-rotation"))
    assert "before-rotation" in site.do(f"cat {log}.1", node)
    site.wait("the old log is closed", lambda: f"{log}.1" not in site.ask("ls -l /proc/[0-9]*/fd", node))


def test_postgresql(site: Site) -> None:
    def sql(text: str) -> str:
        return client(site, f"PGCONNECT_TIMEOUT=5 psql -Atq postgresql://shop:secret@{ADDRESS}/shop -c '{text}'")

    follow(site, page("postgresql"))
    making = "create user shop password 'secret'; create database shop owner shop;"
    site.do("cd /; runuser -u postgres -- psql -v ON_ERROR_STOP=1", site.wait_running("postgresql"), stdin=making)
    assert sql("create table orders as select 42 as number; select number from orders") == "42\n"
    log = site.do("crm resource param postgresql show logfile").strip()
    rotates(site, "postgresql", "postgresql-common", log, lambda word: sql(f'select "{word}"'))
    survives(site, "postgresql", lambda: sql("select number from orders") == "42\n", "postgresql")


def test_replicated_postgresql(site: Site) -> None:
    def sql(text: str) -> str:
        return client(site, f"PGCONNECT_TIMEOUT=5 psql -Atq postgresql://shop:secret@{ADDRESS}/shop -c '{text}'")

    follow(site, page("postgresql-ha", given={"node": "node2"}))
    site.says("crm cluster health --all", "OK           db is replicated from node2 to node1")
    assert "lrm://" in site.do("cibadmin -Q -o resources; crm resource secret db check replication_password")
    making = "create user shop password 'secret'; create database shop owner shop;"
    site.do("cd /; runuser -u postgres -- psql -v ON_ERROR_STOP=1", "node2", stdin=making)
    assert sql("create table orders as select 42 as number; select number from orders") == "42\n"
    site.assert_ready_to_fail_over()
    site.reboot("node2")
    site.says("crm cluster health --all", "OK           db is replicated from node1 to node2")
    assert sql("select number from orders") == "42\n"


def test_apache(site: Site) -> None:
    follow(site, page("apache", "configfile", "httpd", "port", "statusurl", "filesystem:device"))
    rotates(site, "web", "apache2", "/var/log/apache2/access.log", lambda word: get(site, f"/{word}"))
    survives(site, "web", lambda: "<html" in get(site), "apache2")


def test_nginx(site: Site) -> None:
    follow(site, page("nginx", "configfile", "port", "status10url"))
    rotates(site, "web", "nginx", "/var/log/nginx/access.log", lambda word: get(site, f"/{word}"))
    survives(site, "web", lambda: "<html" in get(site), "nginx")


def test_web_ha(site: Site) -> None:
    install(site, "apache2")
    follow(site, page("web-ha", instead={"node1.example.com": "node1"}))
    rotates(site, "web", "apache2", "/var/log/apache2/access.log", lambda word: get(site, f"/{word}"))
    survives(site, "web", lambda: "from the disk" in get(site), "apache2")
    assert site.where("web") == ["node1"]


def test_haproxy(site: Site) -> None:
    if not Path("/etc/haproxy").exists():
        pytest.skip("needs Debian's haproxy")
    frontend = "frontend site\n bind :80\n http-request return content-type text/plain string balanced\n"
    site.everywhere(f"echo '{frontend}' >>/etc/haproxy/haproxy.cfg")
    follow(site, page("haproxy"))
    survives(site, "haproxy", lambda: get(site) == "balanced", "haproxy")


def test_haproxy_everywhere(site: Site) -> None:
    if not Path("/etc/haproxy").exists():
        pytest.skip("needs Debian's haproxy")
    frontend = f"frontend pair\n bind {ADDRESS}:81\n http-request return content-type text/plain string paired\n"
    site.everywhere(f"cp /etc/haproxy/haproxy.cfg /root; echo '{frontend}' >>/etc/haproxy/haproxy.cfg")
    with (site.lab.directory / "examples").open("a") as boot:  # the lab's nodes have no systemd-sysctl
        boot.write("sysctl --load /etc/sysctl.d/60-haproxy.conf || true\n")
    told = page("haproxy", "everywhere")
    follow(site, Page([], told.steps, told.command))
    survives(site, "haproxy-vip", lambda: get(site, ":81") == "paired")
    site.wait("it runs on both", lambda: site.where("cl-haproxy") == site.names)
    broken = site.wait_running("haproxy-vip")
    site.do("echo nonsense >>/etc/haproxy/haproxy.cfg; systemctl kill --signal KILL haproxy", broken)
    site.wait_running("haproxy-vip", but_on=broken)
    site.wait("the client is served", lambda: get(site, ":81") == "paired")
    site.everywhere("cp /root/haproxy.cfg /etc/haproxy")


def test_service(site: Site) -> None:
    install(site, "nginx")
    follow(site, page("service"))
    survives(site, "www", lambda: "<html" in get(site), "nginx")


def test_virtual_ip(site: Site) -> None:
    follow(site, page("virtual-ip", "cidr_netmask", "nic", "broadcast", "iflabel"))
    knock = f"curl --noproxy '*' --max-time 5 --verbose http://{ADDRESS}:9 2>&1"
    survives(site, "vip", lambda: "Connection refused" in client(site, knock))


def test_filesystem(site: Site) -> None:
    follow(site, page("filesystem", "options"))
    site.do("echo kept >/srv/data/file; sync /srv/data/file", site.wait_running("fs"))

    def is_read() -> bool:
        return any(site.ask("cat /srv/data/file", name) == "kept\n" for name in site.names if site[name].is_on)

    survives(site, "fs", is_read)
