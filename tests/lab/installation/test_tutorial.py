"""Pastes the tutorial into terminals on fresh systemd nodes with default settings, and compares the output.

The join token is replaced in the commands. The environment differs from a reader's in these ways:

- The BMCs are OpenIPMI's simulator. It ignores cipher suite queries, so a wrapper gives ipmitool a fixed suite.
- The lab's kernel may lack NFS, so a mock `mount.nfs` mounts a shared directory under the export's name.
- Debian's packages are already installed, so apt only installs Pacekeeper, without asking.
- Debian 13 nodes install only the IPMI fence agent, because `fence-agents` depends on the clouds' large libraries.
- A lab node boots faster than fencing finishes, so the test holds node1's boot until the failover is complete.
"""

import re
from collections.abc import Iterator

import pytest

from tests.drivers.testbed.bmcs import missing, simulated_bmcs
from tests.drivers.testbed.systemd_node import SystemdNode
from tests.lab.debian_13 import Debian13Node
from tests.lab.debian_site import Site, machines
from tests.lab.plain_site import join_line
from tests.manual import Block, block, blocks

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

NODES = ("node1", "node2")
PACKAGES = ("apache2", "curl", "nfs-common", "ipmitool")
FENCE_AGENTS = {SystemdNode: "fence-agents", Debian13Node: "fence-agents-ipmilan"}
MOUNT_NFS = """\
#!/bin/sh -e
test "$1" = 172.16.20.33:/srv/www
# On a kernel that lists NFS, the Filesystem agent would reject a mount of another type.
grep -v nfs /proc/filesystems >/run/filesystems.$$
mount --bind /run/filesystems.$$ /proc/filesystems
mkdir -p /lab/empty /lab/export
mount -t overlay -o "lowerdir=/lab/empty,upperdir=/lab/export,workdir=$(mktemp -d -p /lab),index=off" "$1" "$2"
"""
IPMITOOL = '#!/bin/sh\nexec ipmitool.real -C 3 "$@"\n'
SLOW_BOOT = {
    "multi-user.target.d/slow-boot.conf": "[Unit]\nWants=slow-boot.service\n",
    "slow-boot.service": "[Unit]\nBefore=heartbeat.service\n[Service]\nType=oneshot\n"
    "ExecStart=sh -c 'while test -e /lab/hold-boot; do sleep 0.2; done'\n",
}
OFFLINE_APT = """\
APT::Install-Recommends "0";
APT::Get::Assume-Yes "1";
DPkg::Options { "--force-unsafe-io"; };
"""
WATCHES = ("docs/user/tutorial.md", "packages/", "manage/nodes/joining/")
KINDS = [
    pytest.param(SystemdNode, id="host", marks=pytest.mark.long(seconds=120, watches=WATCHES)),
    pytest.param(Debian13Node, id="debian-13", marks=pytest.mark.long(seconds=260, watches=WATCHES)),
]


@pytest.fixture(params=KINDS)
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    """The tutorial's prerequisites."""
    if reason := missing():
        pytest.skip(reason)
    with (
        machines(2, packages=(*PACKAGES, FENCE_AGENTS[request.param]), units=SLOW_BOOT, kind=request.param) as site,
        simulated_bmcs(site.lab),
    ):
        for node in NODES:
            site.do("cd /usr/bin; mv ipmitool ipmitool.real; install /dev/stdin ipmitool", node, stdin=IPMITOOL)
            site.do("install /dev/stdin /sbin/mount.nfs", node, stdin=MOUNT_NFS)
            site.do("cd /etc/apt; rm -f sources.list sources.list.d/*; cat >apt.conf.d/99lab", node, stdin=OFFLINE_APT)
        site.everywhere(f"dpkg --remove crmsh; cp {site.prepare_package()} /root", NODES)
        yield site


def expected_output(commands: Block) -> str:
    """Return the output that the tutorial shows for a block, or a wildcard if it shows none."""
    following = next(each for each in blocks(commands.page) if each.line > commands.line)
    return following.text if following.language == "text" else "..."


def matches(output: str, expected: str) -> bool:
    """Compare the whole output, ignoring colours and spacing. `...` matches any text."""
    pattern = ".*".join(re.escape(" ".join(part.split())) for part in expected.split("..."))
    return re.fullmatch(pattern, " ".join(re.sub(r"\x1b\[[\d;]*m", "", output).split())) is not None


def run_in_terminal(site: Site, commands: Block, node: str) -> str:
    return site.typed(f"set -e; cd /root; export no_proxy='*'\n{commands.text}", node, answers=())


def paste(site: Site, commands: Block, node: str = "node2") -> str:
    output = run_in_terminal(site, commands, node)
    assert matches(output, expected_output(commands)), output
    return output


def paste_until_output_matches(site: Site, commands: Block) -> None:
    expected = expected_output(commands)
    site.wait(f"the output is:\n{expected}", lambda: matches(run_in_terminal(site, commands, "node2"), expected))


def test_the_web_service_fails_over_and_back_with_the_output_shown(site: Site) -> None:
    for node in NODES:
        install = block("tutorial.md", "On both nodes, install Pacekeeper")
        run_in_terminal(site, install.replacing({"fence-agents": FENCE_AGENTS[type(site[node])]}), node)
        paste(site, block("tutorial.md", "Stop its systemd unit"), node)
    init = block("tutorial.md", "On node1, create a cluster")
    if isinstance(site["node1"], Debian13Node):
        init = init.replacing({"shop": "shop -i eth0"})  # as the tutorial advises for several networks
    token = join_line(paste(site, init, "node1")).split()[-1]
    paste(
        site,
        block("tutorial.md", "On node2, run").replacing(
            {"n4ysjrxg-2w6hkq7d-qtt6p6ur-mlxnnpeu-bq3wixq2-vf5dhxvc": token}
        ),
    )
    paste(site, block("tutorial.md", "Create a fence device"))
    paste(site, block("tutorial.md", "This test does not reset"))
    paste(site, block("tutorial.md", "Create them in one change"))
    paste(site, block("tutorial.md", "Check that all three resources"))
    paste(site, block("tutorial.md", "Write a test page"))
    assert [each["not_checked"] for each in site.assert_ready_to_fail_over()["failover"]] == [["node2"]]
    assert site.lab.fencings == []

    hold_boot = site.lab.directory / "hold-boot"
    hold_boot.touch()
    paste(site, block("tutorial.md", "Simulate a crash"))
    paste_until_output_matches(site, block("tutorial.md", "until the resources have started"))
    paste(site, block("tutorial.md", "The same page is available"))
    paste_until_output_matches(site, block("tutorial.md", "The cluster has recorded"))

    hold_boot.unlink()
    paste_until_output_matches(site, block("tutorial.md", "Wait until both nodes are online"))
    paste(site, block("tutorial.md", "Move it back"))
    paste(site, block("tutorial.md", "Finally, confirm"))
    assert [node for node in NODES if site[node].has_address("172.16.20.100")] == ["node1"]
    assert [node for node in NODES if "/var/www/html" in site.do("cat /proc/mounts", node)] == ["node1"]
    assert {node for _, _, node in site.lab.fencings} == {"node1"}
