"""Access to root-only files through the console."""

from __future__ import annotations

import asyncio
import json
import os
import time
from pathlib import Path

import pytest

from console.privileged import session_requests
from console.privileged.messages import LoggedIn
from console.privileged.root_only_file_access import NoSuchFile, RootFiles
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from tests.unit.console.clusters import WELL
from tests.unit.console.living import House, house, user_line

USERS = user_line("alice", "open sesame")


def content(descriptor: int) -> bytes:
    with open(descriptor, "rb") as file:
        return file.read()


def limited(permissions: str) -> str:
    """A cluster that lets alice do no more than that."""
    lists = f'<acls><acl_role id="r">{permissions}</acl_role><acl_target id="alice"><role id="r"/></acl_target></acls>'
    on = WELL.replace('<nvpair id="o2"', '<nvpair id="o3" name="enable-acl" value="true"/><nvpair id="o2"')
    return on.replace("</configuration>", f"{lists}</configuration>")


READS_ALL = '<acl_permission id="p" kind="read" xpath="/cib"/>'
HIDES = READS_ALL + '<acl_permission id="q" kind="deny" xpath="//nvpair[@name=\'password\']"/>'


@pytest.fixture
def library(tmp_path: Path) -> RootFiles:
    """With one file of each kind, and what must not be had by it."""
    for name in ("pengine", "cib", "elsewhere"):
        (tmp_path / name).mkdir()
    for name in ("ha-log", "ha-log.1", "ha-log-20260101.gz", "pengine/pe-input-7.bz2", "cib/cib-3.raw", "secret"):
        (tmp_path / name).write_text(name)
    (tmp_path / "ha-log.9").symlink_to("secret")
    (tmp_path / "pengine" / "pe-input-8.bz2").mkdir()
    os.mkfifo(tmp_path / "cib" / "cib-4.raw")
    return RootFiles(NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path))


def test_listed_logs_inputs_and_archives_can_be_read(library: RootFiles) -> None:
    found = {kind: [each["name"] for each in json.loads(content(library.open("list", kind)))] for kind in KINDS}
    assert {kind: sorted(names) for kind, names in found.items()} == KINDS
    for kind, names in KINDS.items():
        for name in names:
            assert content(library.open(kind, name)).decode().endswith(name)


KINDS = {
    "log": ["ha-log", "ha-log-20260101.gz", "ha-log.1"],
    "input": ["pe-input-7.bz2"],
    "archive": ["cib-3.raw"],
}


@pytest.mark.parametrize(
    ("kind", "name"),
    [
        ("log", "secret"), ("log", "../secret"), ("log", "ha-log.1/../secret"), ("log", "ha-log.9"), ("log", ""),
        ("log", "ha-log\n"), ("log", "ha-log\0"), ("input", "pe-input-8.bz2"), ("input", "../ha-log"),
        ("input", "pe-input-9.bz2"), ("archive", "cib-4.raw"), ("archive", "cib.xml"), ("list", "secret"), ("", ""),
    ],
)  # fmt: skip
def test_other_files_are_rejected_without_blocking(library: RootFiles, kind: str, name: str) -> None:
    with pytest.raises(NoSuchFile):
        library.open(kind, name)


async def log_as_read_by(user: str, here: House) -> bytes:
    """By somebody who has just logged in."""
    now = int(time.time())
    token = here.people.enter(here.people.new_login_code(now), now) if user == "root" else here.people.log_in(user, now)
    assert token is not None
    visitor = await here.subjects.request_context(LoggedIn(0, user), token, "127.0.0.1")
    assert visitor.read is not None
    return content(await visitor.read("log", "ha-log"))


def test_reading_logs_requires_full_read_access(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(session_requests, "HOLDS_S", 0)
    (tmp_path / "ha-log").write_text("what happened")

    async def play() -> None:
        async with house(tmp_path, WELL, USERS) as here:
            for user, document, reads in (
                ("alice", WELL, True),
                ("alice", limited(READS_ALL), True),
                ("alice", limited(HIDES), False),
                ("alice", limited(""), False),
                ("root", limited(""), True),
            ):
                here.controller.document = document
                if reads:
                    assert await log_as_read_by(user, here) == b"what happened"
                else:
                    with pytest.raises(Failure, match="require read access to the whole CIB") as refused:
                        await log_as_read_by(user, here)
                    assert refused.value.rc == exit_codes.INSUFFICIENT_PRIVILEGES

    asyncio.run(play())


def test_the_cib_on_disk_authorises_reads_while_the_cluster_is_down(tmp_path: Path) -> None:
    places = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path)
    places.cib.mkdir()
    with pytest.raises(session_requests.Unknown):
        session_requests.ReadRights(places).reads_all("alice")
    for document, reads in ((WELL, True), (limited(READS_ALL), True), (limited(HIDES), False)):
        (places.cib / "cib.xml").write_text(document)
        assert session_requests.ReadRights(places).reads_all("alice") is reads
    (places.cib / "cib.xml").write_text("<nonsense")
    with pytest.raises(session_requests.Unknown):
        session_requests.ReadRights(places).reads_all("alice")
