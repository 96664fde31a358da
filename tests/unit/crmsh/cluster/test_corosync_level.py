"""Tests for `crm corosync` on a temporary corosync.conf."""

import io
import os
import subprocess
from pathlib import Path

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from heartbeat.corosync import config_files
from manage.cib_backend import LiveBackend
from manage.common.secrets_in_files import Masking
from manage.stack.corosync.node_list import new_conf

CONF = new_conf("shop", os.uname().nodename, ["127.0.0.1"]).replace("aes256", "none").replace("sha256", "none")
DEBIANS = next((path for path in map(Path, ("/usr/sbin/crm.distrib", "/usr/sbin/crm")) if path.is_file()), None)
HAS_CRMSH = Path("/var/lib/dpkg/info/crmsh.list").exists()


@pytest.fixture
def file(tmp_path, monkeypatch):
    for name in ("CONFIG", "STATE", "RUN", "LOG"):
        monkeypatch.setenv(f"PACEKEEPER_{name}_DIR", str(tmp_path))
    monkeypatch.setenv("COROSYNC_MAIN_CONFIG_FILE", str(tmp_path / "corosync.conf"))
    (tmp_path / "corosync.conf").write_text(CONF)
    return tmp_path / "corosync.conf"


def crm(line, **options):
    said = io.StringIO()
    session = ShellSession(LiveBackend(), display="plain", out_stream=said, err_stream=said, path=[LEVEL], **options)
    run_line(session, f"corosync {line}")
    return said.getvalue()


def test_values_and_nodes_can_be_added_and_removed(file):
    assert (crm("show"), crm("get totem.token"), crm("get no.such")) == (CONF, "3000\n", "")
    assert crm("set totem.token 5000") + crm("add-node 127.0.0.2 n2") == ""
    assert crm("get nodelist.node.ring0_addr") + crm("get quorum.two_node") == "127.0.0.1\n127.0.0.2\n1\n"
    assert crm("del-node 127.0.0.2") + crm("set quorum.two_node ''") + crm("set totem.config_version 1") == ""
    assert file.read_text() == CONF.replace("3000", "5000")


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ("set totme.token 1", "totem"),
        ("set nodelist.node.name a first", "a section index"),
        ("add-node 127.0.0.1 n2", "127.0.0.1 is already used by"),
        ("add-node 127.0.0.2", "give the node's name (its 'uname -n')"),
        ("del-node 127.0.0.9", "no node has the address or name"),
        ("status qdevice", "there is no quorum device"),
        ("status all", "expected ring"),
    ],
)
def test_rejected_command_changes_nothing(file, line, told):
    assert told in crm(line)
    assert file.read_text() == CONF


@pytest.mark.skipif(not config_files.PROGRAM.exists(), reason="needs Corosync")
def test_writing_an_invalid_corosync_conf_requires_force(file):
    assert "Corosync would reject the file" in crm("set totem.token soon")
    said = crm("edit", preferences={"editor": "sed -i s/none/rot13/"})
    assert file.read_text() == CONF
    kept = Path(said.split()[-1])
    assert "rot13" in kept.read_text()
    kept.unlink()
    assert crm("set totem.token soon", force=True).startswith("WARNING")
    assert crm("edit", preferences={"editor": "sed -i s/soon/3000/"}) == ""
    assert file.read_text() == CONF


def test_a_dry_run_shows_the_change(file):
    assert "+    token: 5000" in crm("set totem.token 5000", dry_run=True)
    assert file.read_text() == CONF


def test_native_stack_refers_to_ha_cf(file):
    file.with_name("ha.cf").write_text(f"node {os.uname().nodename}\nucast lo 127.0.0.1\n")
    assert "links and nodes are configured in ha.cf" in crm("show")


def test_report_masks_the_key():
    assert "c2VjcmV0" not in Masking().corosync_conf("totem {\n\tkey: c2VjcmV0\n#key:c2VjcmV0\n}\n")


@pytest.mark.skipif(not HAS_CRMSH, reason="needs Debian's crmsh")
@pytest.mark.long(seconds=8, watches=("crmsh/levels/stack/corosync.py",))
def test_debians_crmsh_reads_and_sets_the_same(file):
    def theirs(line):
        return subprocess.run([DEBIANS, "corosync", *line.split()], capture_output=True, text=True, check=True).stdout

    crm("add-node 127.0.0.2 n2")
    theirs("set totem.token 4000")
    for path in ("nodelist.node.name", "totem.token", "totem", "no.such"):
        assert crm(f"get {path}") == theirs(f"get {path}")
