"""Test a bundle with Debian's Docker. An emulated machine is used because Docker needs its own kernel."""

import pytest

from tests.lab import containers
from tests.lab.debian_site import Site
from tests.lab.emulated_site import emulated
from tests.lab.remote_nodes.test_bundles import AGENT, INSIDE

pytestmark = [pytest.mark.lab, pytest.mark.emulated, pytest.mark.timeout(3600)]

UNPACK = """cd /lab; rm -f /usr/local/bin/docker*; groupadd --system --force docker
for each in *.deb; do dpkg-deb --fsys-tarfile $each | tar -C / --extract --keep-directory-symlink; rm $each; done
mkdir -p /etc/docker; echo '{"storage-driver": "vfs"}' >/etc/docker/daemon.json"""
LINES = f"""property stonith-enabled=false
op_defaults timeout=120s
primitive in ocf:lab:Inside op monitor interval=5s
bundle b docker image={containers.IMAGE} options=--memory=100m network ip-range-start=192.0.2.100 host-netmask=24 \
port-mapping id=http port=80 primitive in
"""
WHICH = "docker ps --quiet"


def prepare(site: Site) -> None:
    containers.download(site.lab.directory, "docker.io", "containerd", "runc", "tini")
    site.do(UNPACK)
    site["node1"].file("/var/tmp").mkdir(parents=True, exist_ok=True)
    site["node1"].file("/var/tmp/image.tar").write_bytes(containers.busybox({AGENT[1:]: INSIDE}))


def test_docker_bundle_starts_recovers_and_stops() -> None:
    with emulated(1, before=prepare) as site:
        site.wait_online(on="node1")
        site.do(f"systemctl start docker; docker import /var/tmp/image.tar {containers.IMAGE}", "node1")
        site.do("crm -F configure load update -", "node1", stdin=LINES)
        site.says("docker exec b-docker-0 ls /run/resource-agents", "in\n", on="node1")
        site.says("crm_resource --locate -r in", "running on: b-0", on="node1")
        assert "node=b-0\n" in site.transcript("docker exec b-docker-0 cat /tmp/environment", "node1")
        assert site.transcript("docker exec b-docker-0 grep Seccomp: /proc/1/status", "node1").split()[1] == "2"
        assert "Failed" not in site.transcript("crm_resource --wait; crm_mon -1", "node1")

        before = site.transcript(WHICH, "node1")
        site.do("docker kill b-docker-0", "node1")
        site.wait("another container runs", lambda: site.transcript(WHICH, "node1") not in ("", before), "node1")
        site.says("docker exec b-docker-0 ls /run/resource-agents", "in\n", on="node1")
        for line in ("crm resource cleanup", "crm_resource --wait; sleep 11", "crm --wait resource stop b"):
            site.do(line, "node1")
        assert site.transcript(f"{WHICH} --all; find /sys/fs/cgroup -name 'docker-*'", "node1") == ""
        assert "Failed" not in site.transcript("crm_mon -1", "node1")
