"""Applying a file gives the same configuration from any starting point, and repeating it changes nothing."""

from pathlib import Path
from random import Random

import pytest

from cib.tree.xml import parse_xml
from tests.seeds import BULK, try_seeds
from tests.unit.crmsh.configuration.test_apply import Site

PRIMITIVE_PARTS = (
    "params 5: rule #uname eq n1 fake=r{n}",
    "params fake={n}",
    "meta target-role=Stopped",
    "meta priority={n} is-managed=true",
    "utilization cpu={n}",
    "op monitor interval={n}0s",
    "op start timeout={n}0s interval=0",
)
LINES = (
    "node n1 attributes rack={n} standby=on",
    "node n2 utilization cpu={n}",
    "property batch-limit={n}",
    "property custom: colour={n}",
    "rsc_defaults resource-stickiness={n}",
    "rsc_defaults night: rule date spec hours=1-{n} resource-stickiness=0",
    "op_defaults timeout={n}0s",
    "# reason {n}\nlocation l1 {x} {n}: n1",
    "location l2 {y} rule {n}: rack eq {n} or date gt 2030-01-01",
    "colocation c1 {n}: {x} {y}",
    "order o1 Optional: {x} {y}",
    "order o2 Mandatory: ( {x} {y} ) z",
    "rsc_ticket k1 site{n}: {x}",
    "tag t1 {x} {y}",
    "role r1 read ref:{x}\nacl_target ann r1",
    "alert a1 /bin/true meta timeout={n}s to /tmp/{n}",
    "rsc_template base Dummy params fake={n}\nprimitive derived @base",
    "primitive s1 Dummy params $id=shared fake={n}\nprimitive s2 Dummy params $id-ref=shared",
    "primitive f1 stonith:fence_none pcmk_host_list=n{n}\nfencing_topology f1",
)


def configuration(random: Random) -> str:
    """Return a valid file. All files draw on the same names, so that objects change their type and parent."""

    def some(templates: tuple[str, ...], **names: str) -> list[str]:
        return [each.format(n=random.randint(1, 3), **names) for each in templates if random.random() < 0.5]

    names = random.sample("abcdefgh", 8)
    tops = [names.pop() for _ in range(random.randint(3, 5))]
    lines = [" ".join(["primitive", name, "Dummy", *some(PRIMITIVE_PARTS)]) for name in tops]
    for kind, size, meta in (("group", 2, "target-role=Stopped"), ("clone", 1, "promotable=true")):
        if random.random() < 0.6:
            random.shuffle(tops)
            lines.append(" ".join([kind, names[-1], *tops[:size], *some((f"meta {meta}",))]))
            tops[:size] = [names.pop()]
    lines += ["primitive z Dummy", "property stonith-enabled=false", *some(LINES, x=tops[0], y=tops[1])]
    random.shuffle(lines)
    return "\n".join(lines) + "\n"


def facts(site: Site) -> list[str]:
    """Describe each leaf element with its ancestors, without using the comparison that `apply` uses."""
    root = parse_xml(site.cib.read_text()).find("configuration")

    def label(element) -> object:
        is_named = element.getparent().getparent() is root and element.tag != "fencing-level"
        is_named |= element.tag in ("primitive", "group", "resource_ref", "obj_ref", "role")
        is_ordered = element.getparent().tag in ("group", "resource_set", "rsc_defaults")
        position = len(list(element.itersiblings(element.tag))) if is_ordered else 0
        return element.tag, position, sorted(item for item in element.items() if is_named or item[0] != "id")

    found = [str([label(each) for each in (one, *one.iterancestors())[:-2]]) for one in root.xpath("*//*[not(*)]")]
    return sorted(found + [each.text for each in root.xpath("//comment()")])


@pytest.mark.slow
def test_the_result_depends_only_on_the_last_file(tmp_path: Path) -> None:
    def case(seed: int) -> int:
        random = Random(seed)
        first, last = configuration(random), configuration(random)
        site = Site(tmp_path)
        site.changes(last)
        expected, exports = facts(site), [site.show(form) for form in ("", "xml", "json")]
        for export in exports:
            site.matches(export)
        site = Site(tmp_path)
        site.changes(first)
        site.changes([last, *exports][seed % 4])
        assert facts(site) == expected
        site.matches(last)
        return 1

    try_seeds(case, 300 if BULK else 24)
