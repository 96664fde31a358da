"""Whatever text a configuration contains, the output of `save` and `show` loads again without a change."""

from __future__ import annotations

import random

import pytest
from lxml import etree

from cib.tree.xml import make_comment, parse_xml, serialise
from manage.configuration.editing.comments import comment_lines
from manage.configuration.editing.sections import object_id, objects_of
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

PIECES = (
    *"\n\r\t '\"\\#=$@{}<>&|;:%-\x85\xa0\u2028\u2029\ufeff\u201c\xe9\U0001f600",
    *("a", "b c", "\r\n", " \\\n", "--", "don't", "meta", "op", "to", "rule", "xml <a/>", "id=x", "$id=x"),
    *("password=", "--password ", "https://ann:pw@host/", "token: "),
)
OBJECTS = """<configuration>
  <resources>
    <group id="g" description=""><primitive id="p" class="ocf" provider="pacekeeper" type="Dummy" description="">
      <instance_attributes id="p-set"><nvpair id="p-a" name="fake" value=""/><nvpair id="p-b" name="passwd" value=""/>
      </instance_attributes>
      <operations><op id="p-op" name="monitor" interval="10s" description=""/></operations>
    </primitive></group>
  </resources>
  <constraints>
    <rsc_location id="l" rsc="g"><rule id="l-rule" score="1">
      <expression id="l-test" attribute="site" operation="eq" value=""/>
    </rule></rsc_location>
  </constraints>
  <crm_config>
    <cluster_property_set id="own"><nvpair id="own-a" name="note" value=""/></cluster_property_set>
  </crm_config>
  <nodes>
    <node id="gamma" uname="gamma" description="">
      <instance_attributes id="n-set"><nvpair id="n-a" name="note" value=""/></instance_attributes>
    </node>
  </nodes>
  <alerts><alert id="a" path="" description=""><recipient id="a-to" value="" description=""/></alert></alerts>
</configuration>"""
"""Each empty attribute receives generated text."""


def generated_cib(seed: int) -> bytes:
    chance = random.Random(seed)

    def text() -> str:
        return "".join(chance.choices(PIECES, k=chance.randint(1, 5))) if chance.random() < 0.5 else "plain"

    cib = parse_xml(TWO_NODES)
    configuration = cib.find("configuration")
    for section in parse_xml(OBJECTS):
        if configuration.find(section.tag) is None:
            etree.SubElement(configuration, section.tag)
        for element in list(section.iterdescendants()):
            element.attrib.update({name: text() for name, value in element.items() if not value})
            if chance.random() < 0.2:
                element.addprevious(make_comment(text()))
        configuration.find(section.tag).extend(section)
    return serialise(cib)


def texts_in(data: bytes) -> dict[str, object]:
    """Return the comments and the free text of each object."""
    names = ("description", "name", "value", "path")
    return {
        object_id(each): (
            comment_lines(each),
            sorted((name, value) for part in each.iter("*") for name, value in part.items() if name in names),
        )
        for each in objects_of(parse_xml(data).find("configuration"))
    }


@pytest.mark.parametrize("seed", range(40))
def test_an_export_loads_again(tmp_path, seed):
    path, file = tmp_path / "cib.xml", tmp_path / "export"
    data = generated_cib(seed)
    for export, start in (("save -", TWO_NODES.encode()), ("save -", data), ("show", data)):
        path.write_bytes(data)
        file.write_bytes(run(path, f"configure {export}").out.encode())
        path.write_bytes(start)
        ran = run(path, "options check-frequency never", f"configure load replace {file}", force=True)
        assert not ran.failed, ran.err
        assert texts_in(path.read_bytes()) == texts_in(data)
