"""The output of `configure show` and `save` loads back to the same configuration."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest

from cib.tree.xml import Element, children, clone, parent_of, remove_element, serialise, tag_of, to_canonical
from manage.configuration.editing.legacy_options import upgrade_legacy_options
from manage.configuration.editing.load_files import parse_text
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.object_sort_order import as_loaded
from manage.configuration.editing.sections import CONTAINERS
from manage.configuration.editing.show import select, text_of
from manage.configuration.editing.working_copy import WorkingCopy
from tests.differential.generate import generate
from tests.differential.schema_documents import valid_document
from tests.seeds import BULK
from tests.unit.crmsh.shell import run

SEEDS = range(3000 if BULK else 150)
EMPTY = (
    '<cib validate-with="{}" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources/>'
    "<constraints/></configuration><status/></cib>"
)
_NAMED = ("resource_ref", "obj_ref", "role", "primitive", "group")
_DEFAULTS = (("sequential", "true"), ("require-all", "true"))

Meaning = tuple[str, tuple[tuple[str, str], ...], tuple["Meaning", ...]]


def meaning(element: Element, top: bool = False) -> Meaning:
    """What an element says: without ids that only make it unique, and `master` in the form that is written today."""
    tag = tag_of(element)
    attributes = {str(name): str(value) for name, value in element.attrib.items()}
    if not top and tag not in _NAMED:
        attributes.pop("id", None)
    inside = [meaning(child) for child in children(element)]
    if tag == "resource_set":
        attributes = {name: value for name, value in attributes.items() if (name, value) not in _DEFAULTS}
    if tag == "rule" and (len(inside) == 1 or attributes.get("boolean-op") == "and"):
        attributes.pop("boolean-op", None)  # it connects nothing, or is the default
    if tag == "master":
        promotable: Meaning = ("nvpair", (("name", "promotable"), ("value", "true")), ())
        place = next((n for n, (name, _, _) in enumerate(inside) if name == "meta_attributes"), None)
        sets = ("meta_attributes", (), (*(inside[place][2] if place is not None else ()), promotable))
        inside[:0] = [sets] if place is None else []
        if place is not None:
            inside[place] = (sets[0], inside[place][1], sets[2])
        tag = "clone"
    if tag == "bundle":
        inside.sort(key=lambda one: one[0])
    return tag, tuple(sorted(attributes.items())), tuple(inside)


def all_of(data: str) -> list[Meaning]:
    """What a document configures, in no order of its own."""
    copy = WorkingCopy.from_bytes(data.encode())
    tops = [e for e in copy.objects() if (parent := parent_of(e)) is not None and parent.tag not in CONTAINERS]
    return sorted(meaning(element, top=True) for element in tops)


@pytest.mark.timeout(3600 if BULK else 300)
def test_show_output_loads_back_to_the_same_configuration(tmp_path: Path) -> None:
    cib, text = tmp_path / "cib.xml", tmp_path / "text"
    for seed in SEEDS:
        document = generate(seed).decode()
        cib.write_text(document)
        text.write_text(run(cib, "configure save -").out)
        schema = WorkingCopy.from_bytes(document.encode()).schema
        cib.write_text(EMPTY.format(schema))
        # Not written: some of the documents have more than the schema allows that they claim.
        ran = run(cib, "configure", f"load replace {text}", "show xml", "refresh", force=True)
        assert all_of(ran.out) == all_of(document), f"seed {seed}: {ran.err}"


VERSIONS = ("pacemaker-1.2", "pacemaker-2.0", "pacemaker-2.10", "pacemaker-3.9", "pacemaker-3.10", "pacemaker-4.0")
_PARTS = {"bundle", "group", "clone", "master", "cluster_property_set", "meta_attributes", "instance_attributes",
          "utilization"}  # fmt: skip
_WITH_NAMED_OBJECTS = ("nodes", "resources", "constraints", "acls", "tags", "alerts")
_EMPTY_MEAN_NOTHING = {"storage", "operations", "fencing-topology"}


def random_documents() -> Iterator[bytes]:
    """Configurations as people have them, and such as only the grammars know: with every construct that they allow."""
    for seed in SEEDS:
        yield generate(seed)
    for seed in SEEDS:
        chance = Random(seed)
        yield serialise(with_fitting_references(valid_document(chance.choice(VERSIONS), chance)))


def with_fitting_references(root: Element) -> Element:
    """The document with references that lead to elements of their own kind, which the grammar does not ask for."""
    referring = [element for element in root.iter("*") if "id-ref" in element.attrib]
    for element in referring:
        fitting = [other for other in root.iter(element.tag) if "id" in other.attrib and "id-ref" not in other.attrib]
        if not fitting:
            remove_element(element)
            return with_fitting_references(root)
        element.set("id-ref", fitting[0].get("id", ""))
    return root


def said(cib: Element) -> str:
    """A document without what means nothing: empty elements, the order of unlike ones, inner ids nobody refers to."""
    root = clone(cib)
    referred = {element.get("id-ref") for element in root.iter("*")}
    for element in list(root.iter("*")):
        if element.tag in _PARTS:
            element[:] = sorted(element, key=lambda part: (part.tag != "rule", tag_of(part)))
        if element.tag in _EMPTY_MEAN_NOTHING and not len(element) and not element.attrib:
            remove_element(element)
        parent = parent_of(element)
        is_inner = parent is not None and parent.tag not in _WITH_NAMED_OBJECTS
        if is_inner and element.tag not in _NAMED and element.get("id", "") not in referred:
            element.attrib.pop("id", None)
    return to_canonical(root)


@pytest.mark.timeout(3600 if BULK else 300)
def test_replacing_a_configuration_with_its_own_text_changes_nothing() -> None:
    for number, data in enumerate(random_documents()):
        for saved in (True, False):
            copy = WorkingCopy.from_bytes(data)
            upgrade_legacy_options(copy.document)  # Loading converts obsolete options, and reports that.
            before = said(copy.cib)
            text = text_of(copy, as_loaded(copy.objects()) if saved else select(copy, []), obscure=())
            entries = parse_text(text, "the text")
            load_objects(copy, [entry.thing for entry in entries], "replace", [entry.remarks for entry in entries])
            assert said(copy.cib) == before, f"document {number}, saved: {saved}\n{text}"


def test_loading_a_saved_text_into_an_empty_cluster_preserves_order() -> None:
    for seed in SEEDS:
        copy = WorkingCopy.from_bytes(generate(seed))
        entries = parse_text(text_of(copy, as_loaded(copy.objects()), obscure=()), "the text")
        other = WorkingCopy.from_bytes(EMPTY.format(copy.schema).encode())
        load_objects(other, [entry.thing for entry in entries], "update")
        for section in copy.root.iterfind("*"):
            if section.tag == "fencing-topology":
                continue  # its levels have numbers
            names = [element.get("id") for element in children(section)]
            assert [each.get("id") for each in other.root.iterfind(f"{section.tag}/*")] == names, f"seed {seed}"


@pytest.mark.parametrize("pair", ["$shared:fake=1", "$shared:verbose"])
def test_a_saved_text_keeps_the_id_of_a_referenced_parameter(pair: str) -> None:
    lines = f"primitive a Dummy params {pair}\nprimitive b Dummy params @shared\n"
    saved = []
    for _ in range(2):
        copy = WorkingCopy.from_bytes(EMPTY.format("pacemaker-3.9").encode())
        load_objects(copy, [entry.thing for entry in parse_text(lines, "the text")], "update")
        lines = text_of(copy, as_loaded(copy.objects()), obscure=())
        saved.append(copy.text)
    assert pair in lines
    assert saved[0] == saved[1]


@pytest.mark.parametrize("name", ["1", "inf", "advisory"])
def test_a_score_attribute_that_looks_like_a_score_is_shown_as_xml(name: str) -> None:
    rule = f'<rule id="r" score-attribute="{name}"><expression id="e" attribute="a" operation="defined"/></rule>'
    constraints = f'<constraints><rsc_location id="l" rsc="db">{rule}</rsc_location></constraints>'
    copy = WorkingCopy.from_bytes(f"<cib><configuration><resources/>{constraints}</configuration></cib>".encode())
    assert f'score-attribute="{name}"' in text_of(copy, select(copy, []), obscure=())


def test_a_unary_expression_keeps_its_value_source() -> None:
    rule = '<rule id="r" score="5"><expression id="e" attribute="a" operation="defined" value-source="param"/></rule>'
    constraints = f'<constraints><rsc_location id="l" rsc="db">{rule}</rsc_location></constraints>'
    copy = WorkingCopy.from_bytes(f"<cib><configuration><resources/>{constraints}</configuration></cib>".encode())
    assert 'value-source="param"' in text_of(copy, select(copy, []), obscure=())
