"""Conversion of corosync.conf to knet on two simulated nodes, validated by the installed Corosync."""

import io
import os

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.levels.stack import knet_health
from heartbeat.config.corosync_conf import parse
from heartbeat.corosync import config_files
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend
from tests.unit.crmsh.machines import other_machines
from tests.unit.crmsh.samples import EMPTY
from tests.unit.crmsh.shell import run

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not config_files.PROGRAM.exists(), reason="needs Corosync")]

HERE = os.uname().nodename
MULTICAST = """\
# Rack 4
totem {
  version: 2
  cluster_name: shop
  keyfile: KEY
  rrp_mode: active
  interface {
    ringnumber: 0
    bindnetaddr: 127.0.0.1
    mcastaddr: 239.1.1.1
  }
  interface {
    ringnumber: 1
    bindnetaddr: 127.0.1.0
  }
}
quorum {
  provider: corosync_votequorum
  expected_votes: 2
  two_node: 1
}
"""
PROGRAMS = {
    "pgrep": '#!/bin/sh\n[ "$RUNNING" = "${NODE:-here}" ]\n',
    "mv": '#!/bin/sh\n[ "$READ_ONLY" != "${NODE:-here}" ] && exec /bin/mv "$@"\n',
    "ip": '#!/bin/sh\nn=${NODE:+2}\nfor net in 0 1; do echo "2: e inet 127.0.$net.${n:-1}/24 scope global e"; done\n'
    'echo "2: e inet 127.0.0.99/24 scope global secondary e"\n',
}


@pytest.fixture
def files(tmp_path, monkeypatch):
    paths = [tmp_path / "etc/corosync.conf", tmp_path / "zulu/etc/corosync.conf"]
    for path in paths:
        path.parent.mkdir(parents=True)
        path.write_text(MULTICAST.replace("KEY", str(tmp_path / "etc/key")))
        path.chmod(0o640)
        path.with_name("key").write_bytes(b"k" * 128)
    for name in ("CONFIG", "STATE", "RUN", "LOG"):
        monkeypatch.setenv(f"PACEKEEPER_{name}_DIR", str(tmp_path))
    monkeypatch.setenv("COROSYNC_MAIN_CONFIG_FILE", str(paths[0]))
    nodes = f'<node id="2130706433" uname="{HERE}"/><node id="1" uname="zulu"/><node id="r" uname="r" type="remote"/>'
    (tmp_path / "cib").mkdir()
    (tmp_path / "cib/cib.xml").write_text(f"<cib><configuration><nodes>{nodes}</nodes></configuration><status/></cib>")
    other_machines(tmp_path, paths[0].parent, monkeypatch, programs=PROGRAMS)
    return paths


def health(line, **options):
    said = io.StringIO()
    session = ShellSession(LiveBackend(), display="plain", out_stream=said, err_stream=said, path=[LEVEL], **options)
    knet_health.health(session, line.split())
    return said.getvalue()


def edit(files, old, new):
    for path in files:
        path.write_text(path.read_text().replace(old, new))


def assert_refused(files, message, line="knet --fix"):
    before = [path.read_bytes() for path in files]
    with pytest.raises(Failure, match=message):
        health(line, force=True)
    assert [path.read_bytes() for path in files] == before


def test_multicast_rings_become_encrypted_links_and_backups_are_kept(files):
    before = files[0].read_text()
    files[0].with_suffix(".conf.bak").write_text("earlier")
    assert "transport: knet" in health("knet --fix", dry_run=True)
    assert_refused(files, "only with the knet", "sles16")
    assert "5405, 5406" in health("sles16 --fix")
    assert "already" in health("knet --fix")
    assert "zulu: corosync.conf uses knet" in health("knet")
    for path in files:
        root = parse(path.read_text())
        assert {node.get("name"): [each.value for each in node.entries] for node in root.below("nodelist.node")} == {
            HERE: ["127.0.0.1", "127.0.1.1", HERE, "2"],
            "zulu": ["127.0.0.2", "127.0.1.2", "zulu", "1"],
        }
        assert (root.get("totem.crypto_cipher"), root.get("totem.link_mode")) == ("aes256", "active")
        assert path.read_text().startswith("# Rack 4\n")
        assert (path.with_suffix(".conf.bak").read_text(), path.stat().st_mode & 0o777) == (before, 0o640)
    assert files[0].with_suffix(".conf.bak.~1~").read_text() == "earlier"


@pytest.mark.parametrize("name", ["knet", "sles16"])
def test_both_command_names_convert(files, name):
    assert run_line(ShellSession(LiveBackend(), path=[LEVEL]), f"cluster health {name} --fix")
    assert "transport: knet" in files[1].read_text()


def test_a_unicast_node_list_gets_names_and_stays_unencrypted(files):
    nodes = "".join(
        f"node {{\nring0_addr: 127.0.0.{host}\nring1_addr: 127.0.1.{host}\nnodeid: {identity}\n}}\n"
        for host, identity in ((1, 2130706433), (7, 1))
    )
    edit(files, "quorum {", f"nodelist {{\n{nodes}}}\nquorum {{")
    edit(files, "rrp_mode: active", "transport: udpu\nsecauth: off")
    health("knet --fix")
    root = parse(files[1].read_text())
    assert (root.all("nodelist.node.name"), root.get("totem.crypto_hash")) == ([HERE, "zulu"], "none")


@pytest.mark.parametrize("node", ["here", "zulu"])
def test_a_running_node_prevents_even_a_forced_conversion(files, monkeypatch, node):
    monkeypatch.setenv("RUNNING", node)
    assert_refused(files, "split a running cluster")


@pytest.mark.parametrize("node", ["here", "zulu"])
def test_an_interrupted_conversion_can_be_repeated(files, monkeypatch, node):
    monkeypatch.setenv("READ_ONLY", node)
    with pytest.raises(Failure, match="incomplete"):
        health("knet --fix")
    assert_refused(files, "only with the knet", "knet")
    monkeypatch.delenv("READ_ONLY")
    health("knet --fix")
    assert files[0].read_text() == files[1].read_text()
    assert all("mcastaddr" in path.with_suffix(".conf.bak").read_text() for path in files)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("expected_votes: 2", "expected_votes: 3", "only 2 votes"),
        ("two_node", "auto_tie_breaker", "depends on node IDs"),
        ("two_node: 1", "votes: 2", "quorum_votes"),
        ("127.0.1.0", "127.0.9.0", ":12: bindnetaddr '127.0.9.0' matches 0"),
        ("version: 2", "version: 7", "Corosync rejects"),
    ],
)
def test_a_file_that_cannot_be_converted_is_kept(files, old, new, message):
    edit(files, old, new)
    assert_refused(files, message)


def test_all_nodes_must_be_reachable_and_agree(files, tmp_path):
    assert_refused(files, "omit --local", "knet --fix --local")
    files[1].with_name("key").write_bytes(b"x" * 128)
    assert_refused(files, "key differs")
    edit(files[1:], "shop", "mail")
    assert_refused(files, "settings differ")
    (tmp_path / "bin/ssh").write_text("#!/bin/sh\nexit 255\n")
    assert_refused(files, "cannot read")


def test_the_check_reports_this_node_although_another_is_unreachable(files, tmp_path):
    (tmp_path / "bin/ssh").write_text("#!/bin/sh\nexit 255\n")
    output = io.StringIO()
    with pytest.raises(Failure, match="cannot read"):
        knet_health.health(ShellSession(LiveBackend(), out_stream=output), ["knet"])
    assert "localhost: corosync.conf uses udp" in output.getvalue()


def test_sles16_check_names_unsupported_agents(tmp_path):
    cib = tmp_path / "cib.xml"
    agents = ('class="ocf" provider="heartbeat" type="IPaddr"', 'class="lsb" type="x"', 'class="systemd" type="x"')
    resources = "".join(f'<primitive id="r{number}" {agent}/>' for number, agent in enumerate(agents))
    cib.write_text(EMPTY.replace("<resources/>", f"<resources>{resources}</resources>"))
    ran = run(cib, "cluster health sles16")
    assert ran.failed
    assert [line for line in ran.out.splitlines() if "replace it" in line] == [
        "r0 uses ocf:heartbeat:IPaddr: replace it with ocf:heartbeat:IPaddr2",
        "r1 uses lsb:x: replace it with a systemd unit",
    ]
