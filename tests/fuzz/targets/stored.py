"""Fuzz targets for files that are stored on disk or copied between machines."""

import gzip
import io
import json
import os
import tarfile
import zipfile
from contextlib import suppress
from unittest import mock

from tests.fuzz.target import NOW, fresh, seed, target


@target(
    "disk: heartbeat's",
    "disk: the arbiter's",
    "disk: an incident",
    "disk: unfinished",
    "disk: the last drill",
)
def stored_state(data, scratch):
    from crmd.incidents import last_drill_result, storage
    from heartbeat.daemon import state_file
    from heartbeat.tiebreak.arbiter_daemon import read_arbiter_state

    for name in (state_file.FILE_NAME, "arbiter", storage.ENDED, storage.OPEN, storage.STARTS, last_drill_result.FILE):
        (scratch / name).write_bytes(data)
    with suppress(state_file.StateUnreadable):
        state_file.read_state(scratch)
    with suppress(ValueError):
        read_arbiter_state(scratch / "arbiter")
    kept = storage.IncidentFiles(scratch)
    kept.account(0), kept.starts(), kept.keep([b"{}"], None), last_drill_result.load_drill_result(scratch)


@target(
    "disk: record of the CIB", "disk: a CIB that was set aside", "disk: journal", made=lambda: [seed("cib/old.xml")]
)
def store(data, scratch):
    """In the place of each file beside a good cib.xml: the store opens with that, or says why not."""
    from cib.disk import journal
    from cib.disk.startup_recovery import UnusableError
    from cib.schema import validate
    from cib.store import Store
    from tests.unit.crmsh.samples import EMPTY

    entry = journal._HEAD.pack(journal._MAGIC, len(data), journal._checksum(data)) + data  # noqa: SLF001
    given = [(name, data) for name in ("cib.xml", "cib.history", "cib.journal", "kept-1.json")]
    for name, content in (*given, ("cib.journal", entry)):
        (directory := scratch / "cib").mkdir(exist_ok=True)
        for path in directory.iterdir():
            path.unlink()
        (directory / "cib.xml").write_text(EMPTY)
        (directory / name).write_bytes(content)
        with suppress(UnusableError):
            Store.open(directory, validate).divergences()


@target("disk: the executor's")
def run_directory(data, scratch):
    """In the place of each file that an executor has left: the next one begins."""
    from ipc.files.node_directories import NodeDirectories
    from lrmd.executor import Executor
    from lrmd.saved_state_files import RunDirectory

    root = fresh(scratch) / "run" / "lrmd"
    # Outside tmpfs, each instance starts a writer thread that lasts as long as the process.
    with mock.patch("ipc.files.directory_writer._is_in_memory", return_value=True):
        kept = RunDirectory(NodeDirectories.from_environment(), lambda note: None)
    kept.load()
    for name in ("head", "order", "resource-a", "run-1", "values-a"):
        (root / name).write_bytes(data)
    Executor().handle(kept.load()[0], 1000)
    kept.load_values()


def _backups():
    from manage.backups import archive

    origin = archive.BackupOrigin("n1", NOW, "1.0")
    whole = archive.to_bytes(archive.Backup(origin, b"<cib/>", (archive.SavedFile("config", "ha.cf", b"a", 0o644),)))
    with tarfile.open(fileobj=io.BytesIO(whole)) as file:
        return whole, gzip.decompress(whole), file.extractfile("backup.json").read()


@target("disk: a backup", made=_backups)
def backup(data, scratch):
    """As the file itself, packed, and as the list of contents in one."""
    from ipc.tool_error import Failure
    from manage.backups import archive

    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz", compresslevel=1) as file:
        for name, content in ((archive._CONTENTS, data), ("cib.xml", b"<cib/>"), ("config/ha.cf", b"a")):  # noqa: SLF001
            member = tarfile.TarInfo(name)
            member.size = len(content)
            file.addfile(member, io.BytesIO(content))
    for given in (data, gzip.compress(data, 1), packed.getvalue()):
        with suppress(Failure):
            archive.from_bytes(given, os.fspath(scratch / "backup"))


def _reports():
    files = {"report/n1/ha-log.txt": seed("log/lines"), "report/n1/timezone.txt": b"Europe/Berlin"}
    for mode in ("w", "w:gz", "w:bz2", "w:xz"):
        with tarfile.open(fileobj=(packed := io.BytesIO()), mode=mode) as file:
            for name, content in files.items():
                member = tarfile.TarInfo(name)
                member.size, member.mtime = len(content), NOW + 0.5
                file.addfile(member, io.BytesIO(content))
        yield packed.getvalue()
    for method in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED, zipfile.ZIP_LZMA):
        with zipfile.ZipFile(packed := io.BytesIO(), "w") as file:
            for name, content in files.items():
                file.writestr(zipfile.ZipInfo(name), content, method)
        yield packed.getvalue()


@target(made=_reports)
def report(data, scratch):
    """As a packed report for `crm history`, and as a compressed file."""
    from ipc.tool_error import Failure
    from manage.common.compression import unpacked
    from manage.state.history.log_locations import open_source

    (path := fresh(scratch) / "report").write_bytes(data)
    with suppress(Failure):
        open_source(str(path)).close()
    for name in ("a.gz", "a.bz2", "a.xz"):
        with suppress(Failure):
            unpacked(data, name)


def saved_edits():
    before = (
        "<cib><configuration><crm_config/><nodes/><resources><primitive id='db' class='ocf' provider='p' type='T'>"
        "<instance_attributes id='i'><nvpair id='s' name='password' value='******'/></instance_attributes>"
        "</primitive></resources><constraints/></configuration></cib>"
    )
    after = before.replace("<constraints/>", "<constraints><rsc_location id='l' rsc='db' node='n1'/></constraints>")
    yield json.dumps(
        {"saved_at": 1, "pid": 2, "before": before, "after": after, "changed_secrets": ["s"], "omissions": []}
    ).encode()


@target(made=saved_edits)
def saved_changes(data, scratch):
    """The uncommitted changes of a lost shell session."""
    from cib.tree.xml import parse_xml
    from ipc.tool_error import Failure
    from manage.configuration.editing.saved_changes import ChangeStore

    (scratch / "a.json").write_bytes(data)
    with suppress(Failure):
        ChangeStore(scratch).summary("a")
    with suppress(Failure):
        ChangeStore(scratch).recover("a", parse_xml(b"<cib><configuration/></cib>"))
