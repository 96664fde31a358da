"""The installed Pacemaker agrees with the scheduler transcripts.

The transcripts follow Pacemaker 3.0.2. Those that need behaviour missing from the installed version (2.1.5 on Debian
12) are listed here with the reason.
"""

from __future__ import annotations

from pathlib import Path

import pytest
from lxml import etree

from tests.differential.decisions import PEER, Refused
from tests.differential.search import compare, describe, disagreement
from tests.transcripts.pengine.clusters import read
from tests.transcripts.pengine.test_transcripts import CASES, LINE

NEWER = {
    "a_new_document_with_new_option_names_is_understood": "schema 4.0 and its option names are of 3.0",
    "a_node_that_stays_pending_too_long_is_fenced": "node-pending-timeout came with 2.1.7",
    "dangling_constraints_are_told_and_ignored": "it refuses the document; we tell about each constraint",
    "software_that_is_missing_keeps_a_resource_off_a_node": "it shows the result of such a probe on active nodes only",
}
"""Transcripts that the installed version can't agree with, and why."""

MEANT = {
    "a_failed_migration_after_an_earlier_journey_is_stopped_on_both": "by the clocks it leaves the target alone",
    "a_journey_that_nothing_proves_over_is_probed_for_beside_a_running_guest": "by the clocks it sees no doubt",
    "a_migration_after_an_earlier_journey_is_finished": "it takes the earlier migrate_from for this journey's",
    "a_migration_after_an_earlier_journey_to_a_banned_node_is_stopped_on_both": "the same: the guest runs twice",
    "a_migration_is_not_over_with_the_stop_of_its_source": "the same: the guest runs twice",
    "an_announced_migration_whose_source_was_fenced_is_stopped_on_the_target": "it knows no announcements",
}
"""Transcripts in which Pacemaker is wrong, and how."""


@pytest.fixture(autouse=True)
def utc(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")


def document_of(path: Path) -> bytes:
    return etree.tostring(read(path.read_text(encoding="utf-8").partition(LINE)[0]).root)


def differences(path: Path, scratch: Path) -> list[str]:
    """Return what the two decide differently about the cluster of a transcript; Refused says why one does not."""
    try:
        parts, peer, ours = disagreement(document_of(path), scratch)
    except Refused as error:
        return [f"refused: {error}"]
    return describe(parts, peer, ours) if parts else []


@pytest.mark.slow
@pytest.mark.skipif(PEER is None, reason="Pacemaker's crm_simulate is not installed")
@pytest.mark.parametrize("path", CASES, ids=[path.stem for path in CASES])
def test_installed_pacemaker_matches_the_transcript(path: Path, tmp_path: Path) -> None:
    if path.stem in MEANT:
        assert "actions" in compare(document_of(path), tmp_path).parts, f"it is not so any more: {MEANT[path.stem]}"
        return
    found = differences(path, tmp_path)
    if path.stem in NEWER:
        assert found, f"{path.stem} is listed as newer ({NEWER[path.stem]}), and there is no difference any more"
    else:
        assert not found, "\n".join(found)


def test_every_listed_transcript_exists() -> None:
    assert {*NEWER, *MEANT} <= {path.stem for path in CASES}
