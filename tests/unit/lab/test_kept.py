"""Commands on the nodes of a cluster that the demo left running."""

import subprocess
from pathlib import Path

import msgspec

from lab.kept import OnLoopback
from lab.loopback import KEPT, NODES
from lab.loopback import KeptLoopback as Kept


def test_a_command_on_a_loopback_node_begins_in_the_home_of_that_node(tmp_path: Path, monkeypatch) -> None:
    (tmp_path / KEPT).write_bytes(msgspec.json.encode(Kept(web_port=80)))
    for node in NODES:
        (tmp_path / node / "home").mkdir(parents=True)
    monkeypatch.chdir("/")
    command, environment = OnLoopback(tmp_path).enter("node2", ["sh", "-c", "pwd; echo ~; touch bob.pem"])
    said = subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout
    home = tmp_path / NODES[1] / "home"
    assert said.splitlines() == [str(home)] * 2
    assert (home / "bob.pem").exists()
