"""The nightly drill runs once per cluster, even if the DC changes."""

from __future__ import annotations

import asyncio
import zlib
from datetime import UTC, datetime, timedelta

import msgspec
import pytest

from cib.document import Document
from crmd.daemon.nightly_drill import NightlyDrill
from crmd.incidents.last_drill_result import FILE, Drilled, load_drill_result, save_drill_result
from crmd.incidents.storage import NodeIncidents
from crmd.messages import ClusterState, Output
from tests.unit.crmd.stack import cib, option

TIME = datetime(2024, 5, 6, 4, 30, tzinfo=UTC)
NODES = ("n1", "n2")


class Cluster:
    """Both nodes, whose process finds something worse each time."""

    def __init__(self, directory, options="", *, began=TIME - timedelta(hours=1), script=""):
        self.directory, self.clock, self.dc, self.idle, self.quorate = directory, began, "n1", True, True
        self.told, self.notes, self.released = [], [], ()
        self._document = Document.from_bytes(cib(options=options, nodes=NODES).encode())
        self._command = ["sh", "-c", script or f"cat >{directory}/given; cat {directory}/found"]
        self.nodes = {name: self.start(name) for name in NODES}

    def start(self, name):
        def now():
            state = ClusterState(0, name, self.dc, "", 1, NODES, self.quorate, "", True, (0, 1, 0), idle=self.idle)
            return state, self._document

        def ask(request):
            told = (
                NodeIncidents(0, [])
                if request.node in self.released
                else load_drill_result(self.directory / request.node)
            )
            self.nodes[name].on_reply(Output(request.id, 0, zlib.compress(msgspec.json.encode(told))))

        def tell(events):
            self.told += [(name, each.values["desc"]) for each in events]

        place = self.directory / name
        return NightlyDrill(place, now, ask, tell, self.notes.append, lambda: self.clock, self._command)

    def at(self, minutes):
        """Who has told something by then."""
        self.clock = TIME + timedelta(minutes=minutes)
        found = Drilled(int(self.clock.timestamp()), self.dc, (0, 1), (), alert="it is worse", about="n1")
        (self.directory / "found").write_bytes(msgspec.json.encode(found))
        for node in self.nodes.values():
            asyncio.run(node.run_if_due())
        return [name for name, _ in self.told]

    def given(self):
        return msgspec.json.decode((self.directory / "given").read_bytes())


def test_drill_runs_once_and_the_next_dc_compares_with_its_result(tmp_path):
    it = Cluster(tmp_path)
    assert (it.at(-1), it.at(0), it.at(1)) == ([], ["n1"], ["n1"])
    assert (it.given(), it.told[0][1]) == (None, "a risk: it is worse")
    (tmp_path / "n1" / FILE).unlink()
    it.dc, it.nodes["n2"] = "n2", it.start("n2")
    assert (it.at(2), it.at(24 * 60)) == (["n1"], ["n1", "n2"])
    assert it.given()["at"] == TIME.timestamp()


@pytest.mark.parametrize(("minutes", "told"), [(170, ["n1"]), (190, [])])
def test_missed_drill_runs_later(tmp_path, minutes, told):
    save_drill_result(tmp_path / "n2", Drilled(int(TIME.timestamp()) - 86400, "n2", (0, 1), ()))
    assert Cluster(tmp_path, began=TIME + timedelta(minutes=5)).at(minutes) == told


def test_new_cluster_has_no_missed_drill(tmp_path):
    assert Cluster(tmp_path, began=TIME + timedelta(minutes=5)).at(6) == []


def test_drill_waits_for_quorum_and_briefly_for_an_idle_cluster(tmp_path):
    it = Cluster(tmp_path)
    it.quorate = False
    assert it.at(0) == []
    it.quorate, it.idle = True, False
    assert (it.at(29), it.at(30)) == ([], ["n1"])


def test_drill_can_be_disabled(tmp_path):
    assert Cluster(tmp_path, option("drill-time", "never")).at(0) == []


@pytest.mark.parametrize("kept", [b"{", msgspec.json.encode(Drilled(1 << 40, "n1", (0, 1), ()))])
def test_drill_runs_despite_an_older_version_corrupt_file_or_wrong_clock(tmp_path, kept):
    (tmp_path / "n1").mkdir()
    (tmp_path / "n1" / FILE).write_bytes(kept)
    it = Cluster(tmp_path)
    it.released = ("n2",)
    assert (it.at(0), it.at(1), it.given()) == (["n1"], ["n1"], None)


def test_drill_runs_at_low_priority_and_its_failure_is_logged_once(tmp_path):
    it = Cluster(tmp_path, script="cat >/dev/null; echo niceness $(nice) >&2; exit 1")
    assert (it.at(0), it.at(1)) == ([], [])
    assert [each.text for each in it.notes] == ["the nightly drill could not be run: niceness 19"]
