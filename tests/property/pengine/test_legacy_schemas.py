"""A CIB older than pacemaker-3.0 is upgraded in memory after each patch, while the stored CIB is unchanged."""

from __future__ import annotations

import re
from contextlib import suppress
from random import Random

import pytest

from cib.document import Document
from cib.errors import CibError, SchemaError
from cib.patchset import Patch, diff
from cib.schema import has_former_options, validate_root
from cib.tree.xml import Element, add_element, parse_cib
from cib.upgrade.in_memory_upgrade import upgrade_with_status
from cib.upgrade.upgrade_steps import upgrade, with_status_of
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.scheduler import schedule
from pengine.unpack import LiveDocument, unpack, unpack_element
from tests.differential.generate import generate
from tests.differential.older_schema import rewrite, versions_for
from tests.property.pengine.edits import Editor
from tests.property.pengine.test_incremental import NOW, decided, differences, versioned
from tests.property.pengine.test_successive import told
from tests.seeds import BULK, try_seeds

SEQUENCES = 400 if BULK else 25
PATCHES = 10
_CLUSTER = (
    ("stonith_enabled", ("true", "false")),
    ("no_quorum_policy", ("stop", "ignore", "freeze")),
    ("symmetric_cluster", ("true", "false")),
    ("default-resource-stickiness", ("0", "100", "INFINITY")),
    ("is-managed-default", ("true", "false")),
    ("expected-quorum-votes", ("2",)),
)


def is_valid(root: Element) -> bool:
    return not any(report.severity == "error" for report in validate_root(root))


def old_document(seed: int) -> Document | None:
    """A random document of a version before 3.0; None where that can't say what it says."""
    root = versioned(generate(seed)).root
    versions = [version for version in versions_for(root) if version < "3"]
    if not versions:
        return None
    rewrite(root, versions[seed % len(versions)])
    return Document(root) if is_valid(root) else None


def set_former_option(root: Element, chance: Random, number: int) -> None:
    """Set an option by a name that only an upgrade knows, or take one away."""
    holder = root.find("configuration/crm_config/cluster_property_set")
    if holder is None:
        return
    former = [pair for pair in holder.iterchildren("nvpair") if pair.get("name") in dict(_CLUSTER)]
    if former and chance.randrange(3) == 0:
        holder.remove(chance.choice(former))
        return
    name, values = chance.choice(_CLUSTER)
    add_element(holder, "nvpair", id=f"former-{number}", name=name, value=chance.choice(values))


def upgrade_stored(after: Document) -> Document:
    """What `cibadmin --upgrade` stores."""
    return Document(with_status_of(after.root, upgrade(after.root).root))


def edited(before: Document, chance: Random, number: int) -> Patch:
    """A patch that leads to a valid document; it has gone over the wire."""
    while True:
        after = before.copy()
        match chance.randrange(20):
            case 0:
                after = upgrade_stored(after)
            case 1 | 2 | 3 | 4 | 5:
                set_former_option(after.root, chance, number)
            case 6 | 7 | 8 | 9:
                Editor(after.root, chance, number).edit_configuration()
            case _:
                Editor(after.root, chance, number).edit_status()
        if is_valid(after.root):
            break
    for name, value in (("admin_epoch", 0), ("epoch", before.version.epoch + 1), ("num_updates", 0)):
        after.root.set(name, str(value))
    return Patch.from_xml(diff(before, after).to_xml())


def compare(live: LiveDocument, stored: bytes, decisions: IncrementalScheduler, where: str) -> bool:
    """Demand that all is the same with and without patches; say whether the document is read in another form."""
    try:
        fresh = unpack(Document.from_bytes(stored))
    except SchemaError as error:  # valid as it is, but no upgrade can be, for Pacemaker neither
        with pytest.raises(SchemaError, match=re.escape(error.text)):
            live.state()
        return False
    state = live.state()
    assert differences(state, fresh) == [], where
    whole = decided(fresh, NOW)
    assert decided(state, NOW) == whole, where
    if len(whole) > 1:
        outcome = decisions.decide(state, NOW)
        names = outcome.placements.keys()
        assert told(outcome, names) == told(schedule(fresh, NOW), names), where
    root = parse_cib(stored)
    former = has_former_options(root)
    by_hand = unpack_element(upgrade_with_status(root).root)
    assert set(differences(by_hand, fresh)) <= {"attributes", "told"}, where
    return former


def follow(seed: int) -> int:
    """Let an old document change by random patches; return how often it was read in another form than its own."""
    chance = Random(seed)
    document = old_document(seed)
    if document is None:
        return 0
    set_former_option(document.root, chance, PATCHES)
    live, decisions, former = LiveDocument(document), IncrementalScheduler(), 0
    for number in range(PATCHES):
        if chance.randrange(4):
            where = f"seed {seed}, after {number} patches"
            stored = document.to_bytes()
            former += compare(live, stored, decisions, where)
            assert document.to_bytes() == stored, where
        with suppress(CibError):  # alike elements, which a path can't tell from each other; nothing has changed then
            live.update(edited(document, chance, number))
    return former


@pytest.mark.parametrize("seed", [510000357, 510000491, 520001169])
def test_legacy_document_regressions(seed: int) -> None:
    """What is left out of a decision gets no numbers; two sets that stand for a third can't be upgraded."""
    follow(seed)


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_patched_legacy_document_matches_a_full_run() -> None:
    assert try_seeds(follow, SEQUENCES) > SEQUENCES
