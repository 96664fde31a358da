"""The option catalogue lists every setting that the code reads, with its actual default."""

from __future__ import annotations

import re
from pathlib import Path

import msgspec
import pytest

import pengine
from bench.generated import mixed
from cib.catalogue.cluster_options import CLUSTER_OPTIONS, OPTION_BY_NAME
from cib.catalogue.effective_options import EffectiveOptions
from cib.catalogue.option_definition import Setting
from cib.catalogue.resource_meta import CLONE_META, GROUP_META, META_BY_NAME, RESOURCE_META
from cib.catalogue.value_checks import problem
from cib.configuration import cluster_options
from cib.document import Document
from cib.tree.xml import new_element
from pengine.scheduler import schedule
from pengine.unpack import unpack

SOURCES = Path(pengine.__file__).parent
OF_ACTIONS = {"op_target_rc", "notify_type", "notify_operation", "stonith_action", "timeout", "role", "on-fail",
              "start-delay", "interval-origin"}  # fmt: skip
"""What is read from the settings of actions, whose dictionary has the same name."""
NOT_SET_BY_PEOPLE = {"container", "external-ip", "internal"}
LOST = Document.from_bytes(mixed(3, 20, "lost").replace('value="1000"', 'value="0"').encode())


def test_every_meta_attribute_that_the_scheduler_reads_is_described() -> None:
    texts = [path.read_text() for path in SOURCES.rglob("*.py")]
    read = {name for text in texts for name in re.findall(r'\bmeta\.get\("([^"]+)"', text)}
    assert "migration-threshold" in read
    assert read - OF_ACTIONS - NOT_SET_BY_PEOPLE - set(META_BY_NAME) == set()


def decided(document: Document) -> list[tuple[object, ...]]:
    graph = schedule(unpack(document), 1_700_000_000).graph
    return [
        (synapse.inputs, *[(action.id, action.task_key, action.node_name) for action in synapse.actions])
        for synapse in graph.synapses
    ]


def with_value(xpath: str, holder: str, setting: Setting) -> Document:
    """The document with the setting at each place, before all others there."""
    root = LOST.copy().root
    for number, place in enumerate(root.xpath(xpath)):
        values = new_element(holder)
        values.set("id", f"as-told-{number}")
        pair = new_element("nvpair")
        for name, value in (("id", f"told-{number}"), ("name", setting.name), ("value", setting.default)):
            pair.set(name, value)
        values.append(pair)
        place.insert(0, values)
    return Document(root)


@pytest.mark.parametrize("setting", [each for each in CLUSTER_OPTIONS if each.default], ids=lambda each: each.name)
def test_an_option_that_is_set_to_its_default_changes_nothing(setting: Setting) -> None:
    if any(name in cluster_options(LOST).values for name in setting.names):
        pytest.skip("the document sets it")
    document = with_value("//crm_config", "cluster_property_set", setting)
    assert decided(document) == decided(LOST)
    found, before = cluster_options(document), cluster_options(LOST)
    assert msgspec.structs.replace(found, values={}) == msgspec.structs.replace(before, values={})


@pytest.mark.parametrize(
    ("kind", "setting"),
    [
        (kind, setting)
        for kind, settings in (("primitive", RESOURCE_META), ("clone", CLONE_META), ("group", GROUP_META))
        for setting in settings
        if setting.default
    ],
    ids=lambda each: each if isinstance(each, str) else each.name,
)
def test_a_meta_attribute_that_is_set_to_its_default_changes_nothing(kind: str, setting: Setting) -> None:
    holders = f"//{kind}[not(meta_attributes/nvpair[@name='{setting.name}'])]"
    assert decided(with_value(holders, "meta_attributes", setting)) == decided(LOST)


@pytest.mark.parametrize("name", ["batch-limit", "migration-limit", "stonith-max-attempts"])
def test_a_limit_can_be_infinite(name: str) -> None:
    assert problem(OPTION_BY_NAME[name], "INFINITY") == ""
    assert EffectiveOptions({name: "INFINITY"}).integer(name) == 1_000_000
