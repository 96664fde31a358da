"""History and reports analyse the fields of log events, so rewording a message does not change their results.

The logs are written by the simulated daemons and filtered at the default log level.
"""

import hashlib
import re
from datetime import UTC, datetime
from math import inf

import pytest
from msgspec.structs import replace

from cib.requests import Request
from crmd.messages import ApplyCib, CibApplied, CleanupResource, Done, Failed
from crmd.request_origin import Requester
from crmd.serving import audit
from ipc.exit_codes import NO_PERMISSION
from ipc.log.record import Note, render
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.scenario import primitive
from manage.common.secrets_in_files import Masking
from manage.state.history.log_entry import read_entry
from manage.state.history.log_files import entries_between
from manage.state.history.log_filters import is_event, tags_of
from manage.state.history.log_locations import LOG_NAMES, ZONE_FILE
from manage.state.history.timeline_builder import build_timeline
from manage.state.history.transitions import runs_in
from manage.support_report.crmsh_format import adapt
from manage.support_report.log_analysis import LogAnalysis
from tests.drivers.simulator.runner import run_seed
from tests.simulation.remote_stage import cluster, location

pytestmark = pytest.mark.simulation


def log_lines(notes, node, reword=str):
    for at_ms, name, note in notes:
        if name != node or note.level in ("debug", "info"):
            continue
        head = f"{datetime.fromtimestamp(1_700_000_000 + at_ms / 1000, UTC):%Y-%m-%d %H:%M:%S.%f} {node} crmd[1]"
        yield f"{head} {render(replace(note, text=reword(note.text)))}\n"
        if note.event == "transition.begins":  # The daemon logs this when it saves the input; the simulator saves none.
            number = note.fields["transition"]
            saved = Note("notice", "pengine.input", "saved", {"transition": number, "file": f"pe-input-{number}.bz2"})
            yield f"{head} {render(saved)}\n"


def timeline(notes, node, reword=str):
    return build_timeline(
        node, [read_entry(at, node, line) for at, line in enumerate(log_lines(notes, node, reword))], list
    )


def scrambled(text):
    """Destroy all words, numbers and punctuation, but keep different sentences different."""
    return hashlib.sha256(text.encode()).hexdigest()


def analysis(notes, node, directory, reword=str):
    """Return everything that history and reports derive from a log, without the sentences that they only quote."""
    directory.mkdir(parents=True)
    log = directory / LOG_NAMES[0]
    log.write_text("".join(log_lines(notes, node, reword)))
    (directory / ZONE_FILE).write_text("UTC")
    entries = list(entries_between(log, node, 0, inf, UTC))
    findings = LogAnalysis(UTC)
    findings.read(entries)
    adapt(directory, ())
    return {
        "timeline": [
            one if one.kind == "transition" else replace(one, text="") for one in build_timeline(node, entries, list)
        ],
        "transitions": {key: (run.result, run.orders.summary()) for key, run in runs_in(entries).items()},
        "events": [entry.event for entry in entries if is_event(entry)],
        "tags": tags_of(entries),
        "findings": [line for line in findings.lines() if not line.startswith(" ")],
        "crmsh": re.findall(r'crmsh="([^"]*) "', log.read_text()),
    }


@pytest.fixture(scope="module")
def failed_stop():
    """Return the log events of a cluster in which `web` fails on c and cannot be stopped, so that c is fenced."""
    stage = cluster(location("web", "c", 100), location("web", "b", 50), resources=primitive("web"))
    stage.results["c", "web", "stop"] = (1, 10)
    stage.process_dies("c", "web")
    stage.run_until(lambda: stage.where("web") == ["b"])
    stage.settle()
    return stage.notes


def test_a_transition_that_fenced_is_described_as_fencing(failed_stop):
    transitions = [one for one in timeline(failed_stop, "a") if one.kind == "transition"]

    (attempt,) = (one for one in transitions if one.text.startswith("Tried to stop web on c: returned 1"))
    assert (attempt.outcome.partition(",")[0], attempt.level) == ("failed", "risk")
    fencing = transitions[transitions.index(attempt) + 1]
    assert fencing.text.startswith("Waited for the fencing of c")
    assert "c" in fencing.nodes


def test_scrambled_sentences_give_the_same_analysis_of_a_failed_stop(failed_stop, tmp_path):
    original = analysis(failed_stop, "a", tmp_path / "original")

    assert {"stop:web", "start:web"} <= set(original["tags"])
    assert {"Complete", "Stopped"} <= {words.rpartition(" ")[2] for words in original["crmsh"]}
    assert analysis(failed_stop, "a", tmp_path / "scrambled", scrambled) == original


@pytest.mark.parametrize("seed", [1, 2])
def test_scrambled_sentences_give_the_same_analysis_of_random_faults(seed, tmp_path, monkeypatch):
    notes, log = [], SimulatedMachine.note

    def record(machine, process, note):
        notes.append((machine.world.now, machine.name, note))
        log(machine, process, note)

    monkeypatch.setattr(SimulatedMachine, "note", record)
    run_seed(seed)

    assert {"view.installed", "order", "transition.over"} <= {note.event for _, _, note in notes}
    for node in {name for _, name, _ in notes}:
        original = analysis(notes, node, tmp_path / "original" / node)
        assert analysis(notes, node, tmp_path / "scrambled" / node, scrambled) == original


@pytest.mark.parametrize(
    ("text", "fields", "expected"),
    [
        ("reworded", {"quorate": False}, "lost"),
        ("no longer not quorate", {"quorate": True}, "acquired"),
        ("The view is not quorate now", {}, "lost"),
        ("The view is quorate now", {}, "acquired"),
    ],
)
def test_quorum_is_read_from_the_sentence_only_in_logs_of_earlier_releases(text, fields, expected, tmp_path):
    notes = [(0, "a", Note("notice", "quorum.changed", text, fields))]
    assert analysis(notes, "a", tmp_path / "a")["crmsh"] == [f"crmd quorum {expected}"]


CREATE = ApplyCib(1, (Request("create", "resources", xml=b'<primitive id="web"/>'),))


@pytest.mark.parametrize(
    ("asked", "reply", "expected"),
    [
        (CREATE, CibApplied(1, (0, 7, 0), 2, 2), "New: primitive web"),
        (CREATE, Failed(1, NO_PERMISSION, "no ACL"), "Refused: change the CIB: create primitive web: no ACL"),
        (CleanupResource(1, "web"), Done(1), "Clean up failures of web on all nodes"),
    ],
)
def test_a_request_is_described_from_its_fields(asked, reply, expected):
    note = audit.ended(audit.summarise(asked), reply, Requester("anna", 1000, "crm", 7), "a", lasting=True)
    (change,) = timeline([(0, "a", note)], "a", scrambled)
    assert (change.text, change.user) == (expected, "anna")


@pytest.mark.parametrize("reason", ["bad password=hunter2", 'bad password="it\'s hunter2"', "usage:" + " [-x]" * 20])
def test_agent_output_in_a_field_is_masked_and_leaves_the_event_readable(reason):
    note = Note("warning", "result.failed", reason, {"operation": "start", "reason": reason})
    line = Masking().text(f"a crmd[1] {render(note)}")
    assert "hunter2" not in line
    assert read_entry(0, "a", line).fields["operation"] == "start"
