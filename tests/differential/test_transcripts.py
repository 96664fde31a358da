"""Pacemaker agrees with the scheduler transcripts, except for those listed here."""

from __future__ import annotations

from pathlib import Path

import pytest
from lxml import etree

from tests.differential.decisions import Refused
from tests.differential.search import compare, describe, disagreement
from tests.pacemaker import PEER, needs_peer
from tests.transcripts.pengine.clusters import read
from tests.transcripts.pengine.test_transcripts import CASES, LINE

NEED_VERSION_3 = {"a_node_that_stays_pending_too_long_is_fenced"}
REJECTED = {"dangling_constraints_are_told_and_ignored"}
"""Pacemaker rejects these CIBs, whereas Pacekeeper reports and ignores each invalid constraint."""

MEANT = {
    "a_failed_migration_after_an_earlier_journey_is_stopped_on_both": "by the clocks it leaves the target alone",
    "a_journey_that_nothing_proves_over_is_probed_for_beside_a_running_guest": "by the clocks it sees no doubt",
    "a_migration_after_an_earlier_journey_is_finished": "it takes the earlier migrate_from for this journey's",
    "a_migration_after_an_earlier_journey_to_a_banned_node_is_stopped_on_both": "the same: the guest runs twice",
    "a_migration_is_not_over_with_the_stop_of_its_source": "the same: the guest runs twice",
    "an_announced_migration_whose_source_was_fenced_is_stopped_on_the_target": "it knows no announcements",
    "the_node_attribute_of_a_colocation_applies_to_a_tag": "it ignores the attribute, so a resource stays stopped",
    "the_role_of_a_location_applies_to_its_rule": "it ignores the role, so the standby is banned too",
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
@needs_peer
@pytest.mark.parametrize("path", CASES, ids=[path.stem for path in CASES])
def test_pacemaker_matches_the_transcript(path: Path, tmp_path: Path) -> None:
    if path.stem in MEANT:
        assert "actions" in compare(document_of(path), tmp_path).parts, f"it is not so any more: {MEANT[path.stem]}"
        return
    found = differences(path, tmp_path)
    if path.stem in REJECTED:
        assert found[0].startswith("refused: exit status")
    elif PEER.is_version_3 or path.stem not in NEED_VERSION_3:
        assert not found, "\n".join(found)


def test_every_listed_transcript_exists() -> None:
    assert {*NEED_VERSION_3, *REJECTED, *MEANT} <= {path.stem for path in CASES}
