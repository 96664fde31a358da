"""Runs the manual's examples for resources, constraints, the shell, agents and recipes on two Debian nodes."""

from collections.abc import Iterator

import pytest

from tests.lab.debian_site import Site, cluster
from tests.manual import Block, block, blocks

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

VIP = "192.0.2.10"
CIB = "/var/lib/pacekeeper/cib/cib.xml"


def watching(*pages: str) -> pytest.MarkDecorator:
    return pytest.mark.long(seconds=60, watches=tuple(f"docs/user/{page}.md" for page in pages))


@pytest.fixture(scope="module")
def formed() -> Iterator[Site]:
    """A cluster on the examples' network. node1 also has the address of the examples' router."""
    with cluster(2, packages=["nginx-common", "apache2", "haproxy"]) as site:
        site.everywhere("systemctl stop nginx apache2 haproxy")
        site.everywhere("ip address add 192.0.2.$(hostname | tr -d a-z)/24 dev eth0")
        site.do("ip address add 192.0.2.254/24 dev eth0")
        yield site


@pytest.fixture
def site(formed: Site) -> Iterator[Site]:
    """The shared cluster. Its configuration is restored after each test."""
    before = formed.do("crm configure show")
    yield formed
    formed.do("crm --wait configure property stop-all-resources=true")
    formed.do("crm --force --wait configure load replace -", stdin=before)
    assert formed.lab.fencings == []


def paste(site: Site, example: Block) -> str:
    """Run an example on node1, wait until the cluster is idle, and return the output."""
    script = f"export EDITOR=\"sed -i '1s/IPaddr2/& description=edited/'\"\n{example.text}"
    output = site.configure(example) if example.language == "crm" else site.transcript(script)
    site.settle()
    return output


def wait_for_page(site: Site, text: str) -> None:
    site.says(f"curl --silent --noproxy '*' --max-time 5 http://{VIP}/", text)
    site.assert_ready_to_fail_over()


@watching("resources", "constraints", "failures", "crm")
def test_resources_constraints_and_shell_examples(site: Site) -> None:
    site.do(block("resources.md", "Stop its unit on every node"), "node2")
    *creation, deletion = blocks("resources.md")
    for example in creation:
        paste(site, example)
    wait_for_page(site, "<html")
    assert site.where("worker-clone") == site.where("db-clone") == site.names

    for example in blocks("failures.md") + blocks("crm.md"):
        paste(site, example)
    assert "group site vip vip2 web" in site.do("crm configure show site")
    assert site.do("crm configure get-property cluster-recheck-interval") == "5min\n"

    for example in blocks("constraints.md"):
        paste(site, example)
    paste(site, deletion)
    node = site.wait_running("web")
    site.says("crm_mon -1", f"Promoted: [ {node} ]")
    assert "worker" not in site.do("crm configure show")


@watching("writing-agents", "files", "from-heartbeat")
def test_a_custom_agent_and_the_classic_files(site: Site) -> None:
    site.do("install /dev/stdin CronJobs", stdin=block("writing-agents.md", "This complete agent").text)
    assert "passed all" in paste(site, block("writing-agents.md", "Make the agent executable"))
    paste(site, block("writing-agents.md", "Install the agent under"))
    paste(site, block("writing-agents.md", "Create the resource as unmanaged"))
    assert site.do("readlink /etc/cron.d/jobs", site.wait_running("jobs")) == "/srv/db/jobs\n"
    site.assert_ready_to_fail_over()

    site.do("echo ping 192.0.2.254 >>/etc/ha.d/ha.cf")
    paste(site, block("files.md", "After you edit ha.cf"))
    site.everywhere(block("files.md", "Then reload the files"))
    site.says("heartbeat status", "192.0.2.254", on="node2")

    line = block("from-heartbeat.md", "## Syntax").replacing({"node1.example.com": "node1", "httpd": "apache2"})
    site.do("cat >/etc/ha.d/haresources", stdin=line.text)
    assert "172.16.20.100" in paste(site, block("from-heartbeat.md", "To preview the imported"))
    site.do("rm /etc/ha.d/haresources")


@watching("cib-xml")
def test_editing_the_xml_of_a_running_and_a_stopped_cluster(site: Site) -> None:
    paste(site, block("cib-xml.md", "export the configuration"))
    site.do("sed -i '/<resources>/r /dev/stdin' new.xml", stdin=block("cib-xml.md", "add this element").text)
    assert "example" in paste(site, block("cib-xml.md", "preview its effect"))
    assert site.where("example") == []
    paste(site, block("cib-xml.md", "Apply the file"))
    site.wait_running("example")

    site.do(f"until grep -q example {CIB}; do sleep 0.2; done; sed -i '/example-monitor/s/20s/25s/' {CIB}")
    site.do(block("cib-xml.md", "review and apply the edit"))
    site.says("crm configure show example", "timeout=25s")

    for node in ("node2", "node1"):
        site.do(block("cib-xml.md", "First stop the cluster software"), node)
    site.do(f"""sed -i 's/admin_epoch="0"/admin_epoch="1"/; s/id="example"/id="edited"/' {CIB}""")
    site.do(block("cib-xml.md", "Check the edited file"))
    for node in site.names:
        site.do(block("cib-xml.md", "Start the edited node first"), node)
    site.wait_running("edited", on="node2")


@watching("web-server")
def test_virtual_ip_recipe(site: Site) -> None:
    paste(site, block("web-server.md", "Choose an unused"))
    assert site[site.wait_running("vip")].has_address(VIP)
    site.assert_ready_to_fail_over()


@watching("web-server")
def test_apache_recipe(site: Site) -> None:
    site.everywhere(block("web-server.md", "Stop Apache's unit"))
    paste(site, block("web-server.md", "create the Apache resource"))
    wait_for_page(site, "<html")


@watching("web-server")
def test_nginx_recipe(site: Site) -> None:
    site.everywhere(block("web-server.md", "Stop Nginx's unit"))
    paste(site, block("web-server.md", "create the Nginx resource"))
    wait_for_page(site, "<html")


def prepare_haproxy(site: Site) -> None:
    frontend = f"frontend www\n mode http\n bind {VIP}:80\n http-request return content-type text/plain string balanced"
    site.everywhere(f"echo '{frontend}' >/etc/haproxy/haproxy.cfg")
    site.everywhere(block("load-balancers.md", "## Preparing HAProxy"))


@watching("load-balancers")
def test_haproxy_on_one_node(site: Site) -> None:
    prepare_haproxy(site)
    paste(site, block("load-balancers.md", "## HAProxy on one node"))
    wait_for_page(site, "balanced")


@watching("load-balancers")
def test_haproxy_on_all_nodes(site: Site) -> None:
    prepare_haproxy(site)
    site.everywhere(block("load-balancers.md", "allow HAProxy to bind"))
    paste(site, block("load-balancers.md", "create the HAProxy clone"))
    wait_for_page(site, "balanced")
    assert site.where("cl-haproxy") == site.names
