"""A pipe and a terminal get the same severities, states and findings."""

import os
import subprocess

import pexpect
import pytest
from lxml import etree

from lab.namespaces.node import COMMANDS
from tests.transcripts.pengine.clusters import read

CLUSTER = """option stonith-enabled=false
node n1
node n2 offline
primitive vip ocf:heartbeat:Dummy meta is-managed=false
primitive web ocf:heartbeat:Dummy meta is-managed=false
primitive db ocf:heartbeat:Dummy
primitive app ocf:heartbeat:Dummy
order one Mandatory db app
order two Mandatory app db
history n1 vip start 0
history n1 web start 0
history n1 db start 0
history n1 app start 0
"""


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("cluster health", "WARNING vip and web are unmanaged"),
        ("cluster drill", "n1 critical"),
        ("cluster drill n1", "n1 critical"),
        ("configure ptest", "a resource in an ordering loop cannot start"),
    ],
)
def test_a_pipe_and_a_terminal_get_the_same_words(tmp_path, command, expected):
    root = read(CLUSTER).root
    root.set("dc-uuid", root.find("configuration/nodes/node").get("id"))
    cib = tmp_path / "cib.xml"
    cib.write_bytes(etree.tostring(root))
    environment = os.environ | {"CIB_file": str(cib), "HOME": str(tmp_path), "TERM": "xterm", "NO_COLOR": "1"}
    line = f"{COMMANDS / 'crm'} {command} 2>/dev/null"
    piped = subprocess.run(["sh", "-c", line], env=environment, stdout=subprocess.PIPE, text=True, check=False)
    shown, code = pexpect.run(f"sh -c '{line}'", env=environment, encoding="utf-8", timeout=120, withexitstatus=True)
    assert (shown.split(), code) == (piped.stdout.split(), piped.returncode)
    assert expected in " ".join(shown.split())
