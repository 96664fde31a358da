"""The published RELAX NG schemas are self-contained and match the output of the tools."""

from __future__ import annotations

import io
from pathlib import Path

import pytest
from lxml import etree

from cib.document import Document
from crmsh.tools import crm_mon
from manage.cib_backend import FileBackend
from manage.installation.system import cib_schemas
from tests.unit.crmsh.samples import TWO_NODES

VERSIONS = ("1.0", "2.10", "3.9", "3.10", "4.0")


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    made = tmp_path_factory.mktemp("grammars")
    cib_schemas.write(made)
    return made


@pytest.mark.parametrize("version", VERSIONS)
def test_cib_schema_is_a_single_file(directory: Path, version: str) -> None:
    text = (directory / f"pacemaker-{version}.rng").read_bytes()
    assert b"include" not in text
    grammar = etree.RelaxNG(etree.fromstring(text))
    root = Document.from_bytes(
        b'<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/><resources/>'
        b"<constraints/></configuration></cib>"
    ).root
    root.set("validate-with", f"pacemaker-{version}")
    assert grammar.validate(etree.fromstring(etree.tostring(root)))
    root[0].append(etree.Element("tickets"))
    assert not grammar.validate(etree.fromstring(etree.tostring(root)))


def test_crm_mon_output_conforms_to_its_schema(directory: Path, tmp_path: Path) -> None:
    grammar = etree.RelaxNG(file=directory / cib_schemas.RESULT)
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    for options in ((), ("-n",), ("-r", "-t", "-A", "-c", "-L", "-m", "-R"), ("--exclude=all",)):
        out, err = io.StringIO(), io.StringIO()
        assert crm_mon.run(["-1", "--output-as=xml", *options], FileBackend(str(path)), out, err, colours=False) == 0
        grammar.assertValid(etree.fromstring(out.getvalue()))
    wrong = etree.fromstring(out.getvalue())
    etree.SubElement(wrong, "summary")
    assert not grammar.validate(wrong)
