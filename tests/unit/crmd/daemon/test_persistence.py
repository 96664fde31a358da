"""A change is on disk before it is acknowledged, and in cib.xml soon afterwards."""

import asyncio
import bz2
import os
import shutil
import time
from collections.abc import Callable
from pathlib import Path

from cib.document import Document
from cib.replication.events import Persisted
from cib.store import Store
from cib.tree.xml import parse_cib
from crmd.daemon import cib_persistence
from crmd.daemon.cib_persistence import BEHIND_S_MAX, Persistence
from ipc.log.record import Note
from tests.unit.cib.test_store import Writer, nothing_wrong


class Bench:
    """A store in a directory, and what its thread said."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.answers: asyncio.Queue = asyncio.Queue()
        self.notes: list[Note] = []
        self.defects: list[BaseException] = []
        self.store = Store.open(directory, nothing_wrong)
        self.writer = Writer(self.store)
        self.thread = Persistence(
            self.store, directory, self.answers.put_nowait, self.notes.append, self.defects.append
        )

    async def change(self, name: str) -> None:
        effect = self.writer.change(name)
        self.thread.put(effect)
        assert await self.answers.get() == Persisted(effect.token)

    def has(self, name: str) -> bool:
        return f'description="{name}"' in (self.directory / "cib.xml").read_text()

    async def wait(self, what: Callable[[], bool]) -> None:
        for _ in range(10_000):
            if what():
                return
            await asyncio.sleep(0.01)
        raise AssertionError("it did not come about within 100 s")


def test_cib_xml_is_updated_soon_after_acknowledgement(tmp_path: Path) -> None:
    async def scenario() -> None:
        bench = Bench(tmp_path)
        await bench.change("first")
        await bench.change("second")
        crashed = shutil.copytree(tmp_path, tmp_path.with_name("crashed"))
        assert Store.open(crashed, nothing_wrong).point == bench.writer.point
        await bench.wait(lambda: bench.has("second"))
        await bench.thread.close()
        assert bench.defects == []

    asyncio.run(scenario())


def test_cib_xml_is_updated_during_continuous_changes(tmp_path: Path) -> None:
    async def scenario() -> None:
        bench = Bench(tmp_path)
        end = time.monotonic() + 100 * BEHIND_S_MAX
        number = 0
        await bench.change("c0")
        while bench.has("c0"):
            assert time.monotonic() < end
            number += 1
            await bench.change(f"c{number}")
            await asyncio.sleep(0.01)
        await bench.thread.close()

    asyncio.run(scenario())


def test_clean_shutdown_writes_all_changes_to_cib_xml(tmp_path: Path) -> None:
    async def scenario() -> None:
        bench = Bench(tmp_path)
        for name in ("a", "b", "last"):
            await bench.change(name)
        await bench.thread.close()
        assert bench.has("last")
        assert not bench.store.is_ahead

    asyncio.run(scenario())


def test_write_error_at_shutdown_is_logged(tmp_path: Path) -> None:
    async def scenario() -> None:
        bench = Bench(tmp_path / "cib")
        await bench.change("first")
        await bench.change("last")
        assert bench.store.is_ahead
        shutil.rmtree(tmp_path / "cib")
        (tmp_path / "cib").write_text("a file where the directory was")
        await bench.thread.close()
        assert [note.event for note in bench.notes] == ["cib.disk.failed", "store.behind"]
        assert "the next start recovers the changes" in bench.notes[1].text
        assert bench.defects == []

    asyncio.run(scenario())


PAIRS = (
    '<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"><instance_attributes id="db-ia">'
    '<nvpair id="db-user" name="user" value="admin"/><nvpair id="db-pw" name="passwd" value="{}"/>'
    "</instance_attributes></primitive>"
)


def let_have(bench: Bench, value: str) -> None:
    """The password of a resource, from the next change on."""
    resources = bench.writer.document.root.find("configuration/resources")
    assert resources is not None
    for old in list(resources):
        resources.remove(old)
    resources.append(parse_cib(f"<cib>{PAIRS.format(value)}</cib>".encode(), "test")[0])


def holders(directory: Path) -> list[str]:
    """Which files have the password, or were replaced while this looked."""
    found = []
    for path in sorted(path for path in directory.rglob("*") if path.is_file()):
        try:
            data = path.read_bytes()
        except FileNotFoundError:
            found.append(path.name)
            continue
        if b"geheim" in (bz2.decompress(data) if path.suffix == ".bz2" else data):
            found.append(path.name)
    return found


def test_value_made_secret_is_scrubbed_from_saved_files(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(cib_persistence, "INPUTS_S", 0.01)
    cib, inputs = tmp_path / "cib", tmp_path / "pengine"

    async def scenario() -> None:
        bench = Bench(cib)
        let_have(bench, "geheim")
        for name in ("first", "second", "third"):
            await bench.change(name)
            await bench.wait(lambda name=name: bench.has(name))
        inputs.mkdir()
        kept = inputs / "pe-input-1.bz2"
        kept.write_bytes(bz2.compress((cib / "cib.xml").read_bytes()))
        os.utime(kept, (1000, 1000))
        (cib / "kept-1.xml").write_bytes((cib / "cib.xml").read_bytes())
        assert {"cib.journal", "cib.xml", "kept-1.xml", "pe-input-1.bz2"} < set(holders(tmp_path))

        let_have(bench, "lrm://")
        await bench.change("moved")
        await bench.wait(lambda: holders(tmp_path) == [] and (cib / "cib.moved").exists())
        assert kept.stat().st_mtime == 1000
        older = Document.from_bytes((cib / "cib-1.raw").read_bytes()).root
        assert [pair.get("value") for pair in older.iter("nvpair")] == ["admin", "lrm://"]
        await bench.change("after")
        await bench.thread.close()
        assert bench.defects == []
        assert [note.event for note in bench.notes] == ["store.old_values"]

        crashed = Store.open(cib, nothing_wrong)
        assert crashed.point == bench.writer.point

    asyncio.run(scenario())


def test_value_made_secret_twice_is_scrubbed_again(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(cib_persistence, "INPUTS_S", 0.01)

    async def scenario() -> None:
        bench = Bench(tmp_path)
        for number in range(2):
            let_have(bench, "geheim")
            await bench.change(f"back {number}")
            await bench.wait(
                lambda number=number: bench.has(f"back {number}") and not (tmp_path / "cib.moved").exists()
            )
            assert holders(tmp_path)
            let_have(bench, "lrm://")
            await bench.change(f"gone {number}")
            await bench.wait(lambda: holders(tmp_path) == [])
            await bench.wait((tmp_path / "cib.moved").exists)
        await bench.thread.close()
        assert bench.defects == []

    asyncio.run(scenario())
