"""Incremental validation, digests and serialisation match those of the whole configuration."""

from __future__ import annotations

from random import Random

from hypothesis import event, given, settings
from hypothesis import strategies as st

from cib.document import Document
from cib.patches.apply import apply_changes
from cib.patches.diff import compare
from cib.replication.configuration_cache import ConfigurationParts
from cib.schema import validate
from cib.tree.schema_versions import VERSIONS
from cib.tree.xml import new_element, parse
from tests.differential.schema_documents import has_deep_rules, mutant, valid_document
from tests.property.cib.test_patch_laws import at_version, documents, edit


def same_as_the_whole(parts: ConfigurationParts) -> None:
    assert parts.digest() == parts.document.configuration_digest()
    assert parts.text() == parts.document.to_compact_disk_bytes()


@settings(max_examples=100, deadline=None)
@given(st.sampled_from(VERSIONS), st.integers(0, 2**32))
def test_incremental_validation_matches_full_validation(version: str, seed: int) -> None:
    chance = Random(seed)
    document = Document(valid_document(f"pacemaker-{version}", chance))
    parts = ConfigurationParts(document)
    assert parts.is_valid()
    for _ in range(8):
        mark = document.mark()
        wanted, _ = mutant(document.root, chance)
        if has_deep_rules(wanted):
            continue
        apply_changes(document, compare(document.root, wanted))
        valid = not validate(document)
        event(f"valid: {valid}")
        assert parts.is_valid() == valid
        same_as_the_whole(parts)
        if document.root.find("configuration") is None or (not valid and chance.random() < 0.8):
            document.undo_to(mark)
            same_as_the_whole(parts)


@settings(max_examples=60, deadline=None)
@given(documents(), st.data())
def test_digest_and_text_stay_current_across_changes(data: bytes, choice: st.DataObject) -> None:
    document = at_version(data, 1)
    parts = ConfigurationParts(document)
    same_as_the_whole(parts)
    for _ in range(choice.draw(st.integers(1, 6))):
        mark = document.mark()
        for _ in range(choice.draw(st.integers(1, 3))):
            edit(document, choice)
        if choice.draw(st.booleans()):
            same_as_the_whole(parts)
        if choice.draw(st.booleans()):
            document.undo_to(mark)
    same_as_the_whole(parts)


def test_only_changed_parts_are_revalidated() -> None:
    document = Document(valid_document("pacemaker-3.9", Random(1)))
    resources = document.root.find("configuration/resources")
    assert resources is not None
    for number in range(50):
        xml = f'<primitive id="r{number}" class="ocf" provider="heartbeat" type="Dummy"/>'
        document.insert(resources, parse(xml.encode()))
    parts = ConfigurationParts(document)
    everything = parts.unvalidated_bytes
    assert everything > 50 * 60
    assert parts.is_valid()
    assert parts.unvalidated_bytes == 0
    document.set_attribute(resources[-1], "type", "Stateful")
    assert 0 < parts.unvalidated_bytes < 100
    document.insert(resources[-1], new_element("operations"))
    assert parts.is_valid()
    document.set_attribute(resources[-1], "kind", "Stateful")
    assert not parts.is_valid()
    assert parts.unvalidated_bytes > 0, "a mistake is one until it is gone"
    document.remove_attribute(resources[-1], "kind")
    assert parts.is_valid()
