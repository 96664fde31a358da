"""The wrapper around pcs."""

import shutil
import subprocess

import pytest

from manage.installation.system import pcs_wrapper
from manage.installation.system.file_diversions import Diversions

pytestmark = pytest.mark.skipif(shutil.which("dpkg-divert") is None, reason="there is no dpkg-divert")


@pytest.fixture
def pcs(tmp_path):
    (tmp_path / "var/lib/dpkg").mkdir(parents=True)
    path = tmp_path / "usr/sbin/pcs"
    path.parent.mkdir(parents=True)
    path.write_text('#!/bin/sh\nprintf "%s|" "$@"; exit 5\n')
    path.chmod(0o755)
    pcs_wrapper.place(tmp_path)
    return path


def called(pcs, *words):
    return subprocess.run([pcs, *words], capture_output=True, text=True, check=False, timeout=30)


def test_pacemaker_daemon_setup_is_rejected_with_an_alternative(pcs):
    for line, said in {
        "cluster node add-remote db7 192.0.2.7 op monitor interval=9": "'crm cluster add --remote db7'",
        "--force cluster node --skip-offline add-guest g1 vm": "'crm cluster add --guest g1'",
        "cluster node remove-remote db7": "'crm cluster remove db7'",
        "cluster node delete-guest": "'crm cluster remove NAME'",
    }.items():
        done = called(pcs, *line.split())
        assert (done.returncode, done.stdout, said in done.stderr) == (1, "", True), line


def test_other_commands_pass_through(pcs):
    for words in (
        ("cluster", "node", "add", "add-remote"),
        ("resource", "create", "a b", "*", "", "cluster", "node", "add-remote"),
        ("-f", "cib.xml", "cluster", "node", "add-remote", "db7"),
        ("cluster", "node", "add-guest", "--help"),
    ):
        done = called(pcs, *words)
        assert (done.returncode, done.stdout) == (5, "|".join(words) + "|")


def test_nothing_remains_after_the_pcs_package_is_removed(pcs, tmp_path):
    pcs.with_name("pcs.distrib").unlink()
    pcs_wrapper.place(tmp_path)
    assert called(pcs, "status").returncode == 127
    pcs_wrapper.remove(tmp_path)
    assert (list(pcs.parent.iterdir()), Diversions(tmp_path).listed()) == ([], {})
