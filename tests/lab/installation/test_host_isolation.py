"""Commands on a lab node do not modify the host."""

from __future__ import annotations

import os
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab, available

pytestmark = [pytest.mark.lab]
PLACES = (
    "/", "/root", "/etc", "/usr/local", "/var/tmp", "/var/lib", "/opt", "/srv", "/mnt", "/media", "/home", "/dev/shm",
)  # fmt: skip


@pytest.fixture
def lab() -> Iterator[Lab]:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["node1"]) as made:
        made.boot()
        made.client.boot()
        yield made


def listing(trace: str) -> list[str]:
    """What has the name `trace` in the machine's own places."""
    return [place for place in PLACES if Path(place, trace).exists()]


def test_writes_on_a_node_are_private_or_rejected(lab: Lab) -> None:
    trace = f"lab-{uuid.uuid4().hex}"
    assert listing(trace) == []
    for node in (lab["node1"], lab.client):
        places = " ".join(place for place in PLACES if Path(place).is_dir())
        said = node.run(["sh", "-c", f'for place in {places}; do echo 1 >"$place/{trace}"; done'], check=False).stderr
        assert f"cannot create //{trace}: Read-only file system" in said
        assert said.count("cannot create") <= 2, said  # where something else is mounted in a place, it is read only too
        node.run(["sh", "-c", f"echo 1 >{trace}"])
        assert node.run(["pwd"]).stdout == "/root\n"
        assert node.file(f"/root/{trace}").exists()
        assert listing(trace) == []


def test_preferences_and_certificates_of_the_shell_stay_on_the_node(lab: Lab) -> None:
    node, mine = lab["node1"], Path.home() / ".config/crm/crm.conf"
    before = mine.read_bytes() if mine.exists() else None
    node.run(["crm", "options", "pager", "a-pager-of-the-lab"])
    assert "a-pager-of-the-lab" in node.file("/root/.config/crm/crm.conf").read_text()
    node.run(["crm", "cluster", "remote", "enable"], check=False)  # makes certificates, though no cluster runs
    node.run(["crm", "cluster", "remote", "certificate", "bob"])
    assert node.file("/root/bob.pem").stat().st_mode & 0o777 == 0o600
    assert not Path("/bob.pem").exists()
    assert (mine.read_bytes() if mine.exists() else None) == before


def test_the_directory_for_temporary_files_is_shared(lab: Lab, tmp_path: Path) -> None:
    """So that files can be handed over, as the page of the lab says."""
    assert tmp_path.is_relative_to(os.path.realpath(tempfile.gettempdir()))
    lab["node1"].run(["sh", "-c", f"echo 1 >{tmp_path}/a"])
    assert (tmp_path / "a").read_text() == "1\n"


def test_a_node_cannot_open_the_disks_of_the_host(lab: Lab) -> None:
    disks = [each for each in Path("/dev").iterdir() if each.is_block_device() and "loop" not in each.resolve().name]
    if not disks:
        pytest.skip("this machine has no disks in /dev")
    for disk in disks:
        assert "Permission denied" in lab["node1"].run(["head", "-c0", str(disk)], check=False).stderr
