"""A credential in any free-text place of the schema reaches no report, display or restricted view."""

from __future__ import annotations

import bz2
import os
import tempfile
from pathlib import Path

import pytest
from lxml import etree

import schemas
from cib.access.masking import find_secrets, without_secrets
from cib.document import Document
from cib.requests import Request
from cib.schema import validate
from cib.tree.xml import make_comment, parse_xml, serialise, to_canonical, without_status
from crmd.serving.cib_secret_masking import MaskedCib
from crmsh.shell.editor_temp_files import save_masked
from crmsh.shell.prompt_loop import has_secret
from ipc.access.secret_masking import MASK, PATTERNS, masked_text, shown
from ipc.log.record import Note
from manage.common.secrets_in_files import Masking
from manage.configuration.editing.as_json import json_of
from manage.configuration.editing.saved_changes import ChangeStore
from manage.configuration.editing.show import text_of, xml_of
from manage.configuration.editing.text_diff import exact_differences
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.versions.undo import changed_secrets, with_current_secrets
from manage.frontend.drafts.text_editing import xml_of_object
from tests.unit.crmsh.past import BEGAN, PastNode
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run
from tests.unit.crmsh.tools.test_report import FRAME, HERE, cib  # noqa: F401

SAMPLE = Path(__file__).with_name("every_element.xml").read_bytes()
MARKED = "hush7"
CREDENTIALS = (f"https://bot:{MARKED}@example.org/a", f"user=bot,password={MARKED}")
WEBHOOK = f"https://chat.example/hooks/{MARKED}"
RNG = "{http://relaxng.org/ns/structure/1.0}"
FORMER_ELEMENTS = {"acl_user", "role_ref", "read", "write", "deny"}
"""The ACL syntax of schemas before 2.0, which cannot be combined with the sample's ACLs."""


def free_text_places() -> list[tuple[str, str]]:
    """Return the (element, attribute) pairs that accept any text in some schema version."""
    grammars = [etree.parse(path) for path in Path(schemas.__file__).parent.glob("*.rng")]
    defines: dict[str, list] = {}
    for define in (each for grammar in grammars for each in grammar.iter(f"{RNG}define")):
        defines.setdefault(define.get("name"), []).append(define)

    def content(pattern, seen=()):
        for child in pattern.iterchildren("*"):
            if child.tag == f"{RNG}ref" and child.get("name") not in seen:
                for define in defines[child.get("name")]:
                    yield from content(define, (*seen, child.get("name")))
            elif child.tag in (f"{RNG}element", f"{RNG}attribute", f"{RNG}text", f"{RNG}data"):
                yield child
            else:
                yield from content(child, seen)

    def is_free(attribute):
        return any(each.tag == f"{RNG}text" or (each.get("type") == "string" and each.find(f"{RNG}param") is None)
                   for each in content(attribute))  # fmt: skip

    return sorted({
        (element.get("name"), each.get("name"))
        for grammar in grammars for element in grammar.iterfind(f".//{RNG}element[@name]")
        for each in content(element) if each.tag == f"{RNG}attribute" and each.get("name") and is_free(each)
    })  # fmt: skip


PLACES = [*free_text_places(), ("lrm_rsc_op", "exit-reason"), ("lrm_rsc_op", "error-output"), ("primitive", "")]


def planted(places, credential):
    """Return the sample with a credential in the given places. An empty attribute name stands for a comment."""
    root = parse_xml(SAMPLE)
    for tag, attribute in places:
        if tag in FORMER_ELEMENTS and root.find(f".//{tag}") is None:
            etree.SubElement(root.find(".//acl_role"), tag, id=f"former-{tag}")
        elements = list(root.iter(tag))
        assert elements, f"add a {tag} element to every_element.xml"
        for element in elements:
            if attribute:
                element.set(attribute, credential)
            else:
                element.insert(0, make_comment(f"# log in with {credential}"))
    return root


def views(root):
    data, copy = serialise(root), WorkingCopy(root)
    with tempfile.TemporaryDirectory() as directory:
        ChangeStore(Path(directory, "changes")).save("1", copy, [], PATTERNS)
        saved = Path(directory, "changes/1.json").read_text()
    return {
        "report": Masking().document(data).decode(),
        "report of a damaged file": Masking().document(data[:-3]).decode(),
        "remote node": MaskedCib(lambda: Document(root)).read(Request("query"), "").decode(),
        "show": text_of(copy, copy.objects()),
        "show json": json_of(copy.objects(), PATTERNS),
        "masked XML": xml_of(copy, copy.objects(), PATTERNS),
        "console editor": "".join(map(xml_of_object, copy.objects())),
        "diff": "\n".join(exact_differences(parse_xml(SAMPLE), root, ("a", "b"), PATTERNS)),
        "recovery file": saved,
    }


def leaks(root):
    assert MARKED.encode() in serialise(root)
    return [name for name, text in views(root).items() if MARKED in text]


def test_the_schema_yields_the_known_places():
    known = {("recipient", "value"), ("podman", "options"), ("op", "description"), ("nvpair", "name")}
    assert known <= set(PLACES)
    assert not validate(Document.from_bytes(SAMPLE))
    assert not find_secrets(parse_xml(SAMPLE))


@pytest.mark.parametrize("place", PLACES, ids="@".join)
def test_no_view_shows_a_credential(place):
    assert [leaks(planted([place], credential)) for credential in CREDENTIALS] == [[], []]


NAMED = {
    "webhook": {("recipient", "value"): WEBHOOK},
    "token": {("nvpair", "name"): "token", ("nvpair", "value"): MARKED},
    "rule": {("expression", "attribute"): "api_token", ("expression", "value"): MARKED},
    "fencing level": {("fencing-level", "target-attribute"): "passwd", ("fencing-level", "target-value"): MARKED},
    "description": {("primitive", "description"): f"The password: {MARKED}"},
}


def with_values(values):
    root = parse_xml(SAMPLE)
    for (tag, attribute), value in values.items():
        root.find(f".//{tag}" if tag != "nvpair" else ".//primitive//nvpair").set(attribute, value)
    return root


@pytest.mark.parametrize("case", NAMED)
def test_no_view_shows_a_value_that_its_place_makes_secret(case):
    assert not leaks(with_values(NAMED[case]))


TEXT_PLACES = [
    place
    for place in PLACES
    if place[0] not in (*FORMER_ELEMENTS, "lrm_rsc_op")
    and place[1] in ("", "description", "value", "options", "run-command", "target-value")
]


def valid_with_credentials():
    root = planted([place for place in TEXT_PLACES if place != ("nvpair", "value")], CREDENTIALS[0])
    root.find(".//primitive//nvpair").set("value", CREDENTIALS[1])
    root.find(".//status//nvpair").set("value", CREDENTIALS[1])
    root.find(".//lrm_rsc_op").set("exit-reason", CREDENTIALS[1])
    etree.SubElement(root.find(".//alert"), "recipient", id="second-chat", value=WEBHOOK)
    etree.SubElement(root.find(".//alert"), "recipient", id="third-chat", value=f"{WEBHOOK}/other")
    return root


def test_a_whole_report_has_no_credential(cib, tmp_path):  # noqa: F811
    cib.write_bytes(serialise(valid_with_credentials()))
    node = PastNode(tmp_path / "log/ha-log", tmp_path / "state/pengine", HERE)
    node.decided(100, cib.read_text())
    node.wrote(110, Note("warning", "alert.failed", f"cannot reach {WEBHOOK} or {CREDENTIALS[0]}"))
    (archived := tmp_path / "state/cib/cib-1.raw").parent.mkdir()
    archived.write_bytes(serialise(planted(PLACES, CREDENTIALS[0])))
    os.utime(archived, (BEGAN, BEGAN))
    assert not run(cib, f"report -S -d -M {FRAME} {tmp_path}/outage").failed
    files = {path: path.read_bytes() for path in (tmp_path / "outage").rglob("*") if path.is_file()}
    texts = {path.name: bz2.decompress(data) if path.suffix == ".bz2" else data for path, data in files.items()}
    assert [name for name, text in texts.items() if MARKED.encode() in text] == []
    for name in ("cib.xml", "cib-1.raw", "configuration.txt", "crm_mon.txt", "ha-log.txt"):
        assert MASK.encode() in texts[name]


def texts_of(path):
    configuration = parse_xml(path.read_bytes()).find("configuration")
    places = sorted((each.key, each.value) for each in find_secrets(configuration))
    return places, MASK in to_canonical(configuration)


@pytest.mark.parametrize("load", ["load update", "load replace", "load push", "apply"])
@pytest.mark.parametrize("export", ["show", "save -", "show xml"])
def test_exporting_and_loading_keeps_the_values(tmp_path, export, load):
    (path := tmp_path / "cib.xml").write_bytes(serialise(valid_with_credentials()))
    before = texts_of(path)
    exported = run(path, f"configure {export}").out
    assert (MARKED in exported) == (export != "show")
    (tmp_path / "exported").write_text(exported)
    ran = run(path, f"configure {load} {tmp_path}/exported", force=True)
    assert not ran.failed, ran.err
    assert texts_of(path) == before


def test_a_masked_version_is_restored_from_the_current_one(tmp_path):
    root = valid_with_credentials()
    data = serialise(root)
    archived = without_status(root)
    assert with_current_secrets(serialise(without_secrets(archived)), data) == serialise(archived)
    assert changed_secrets(data, data.replace(b"/other", b"/new")) == ["hook"]
    store = ChangeStore(tmp_path / "changes")
    store.save("1", WorkingCopy(root), [], PATTERNS)
    recovered = store.recover("1", root)
    assert (recovered.omissions, to_canonical(recovered.copy.root)) == ([], to_canonical(root.find("configuration")))


def test_a_description_may_contain_asterisks(tmp_path):
    (path := tmp_path / "cib.xml").write_text(TWO_NODES)
    assert not run(path, "configure", f"#{MASK}", f'primitive a Dummy description="{MASK} Important {MASK}"').failed
    (tmp_path / "saved").write_text(run(path, "configure save -").out)
    assert not run(path, f"configure apply {tmp_path}/saved").failed


def test_one_of_two_similar_webhooks_is_not_guessed(tmp_path):
    (path := tmp_path / "cib.xml").write_text(TWO_NODES)
    run(path, f'configure alert hook /bin/true to "{WEBHOOK}/a" to "{WEBHOOK}/b" to ann@example.org')
    shown = run(path, "configure show hook").out
    assert (shown.count(f"https://chat.example/{MASK}"), "ann@example.org" in shown) == (2, True)
    (tmp_path / "one").write_text(f'alert hook /bin/true to "https://chat.example/{MASK}"')
    ran = run(path, f"configure load update {tmp_path}/one")
    assert (ran.failed, "recipient is masked as" in ran.err) == (True, True)


def test_a_webhook_in_an_interrupted_edit_is_masked_and_restored(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    (path := tmp_path / "cib.xml").write_text(TWO_NODES)
    line = f'alert hook /bin/true to "{WEBHOOK}"'
    run(path, f"configure {line}")
    save_masked(line.replace("true", "false"), ())
    (saved,) = tmp_path.rglob("edited.crm")
    assert MARKED not in saved.read_text()
    after = run(path, f"configure load update {saved}").cib
    assert (WEBHOOK in after, "/bin/false" in after) == (True, True)


@pytest.mark.parametrize("rest", [f'params passwd="{MARKED} x', f"params passwd='{MARKED}", f'to "{WEBHOOK}'])
def test_a_line_with_an_unclosed_quote_is_kept_out_of_the_history_and_the_recovery_file(rest):
    assert has_secret(f"primitive a Dummy {rest}")


def test_names_and_timeouts_that_resemble_secrets_stay_visible():
    renamed = SAMPLE.replace(b'resource id="app"', b'resource id="secrets:0"').replace(b'"app"', b'"secrets"')
    assert not find_secrets(parse_xml(renamed.replace(b'name="site" value', b'name="master-secrets" value')))
    assert masked_text("\ttoken: 3000\n") == "\ttoken: 3000\n"


def test_the_password_variable_of_mysql_is_masked_in_a_parameter():
    assert shown("env", "MYSQL_PWD=sword LANG=C") == "MYSQL_PWD=****** LANG=C"
    assert shown("env", "PWD=/srv") == "PWD=/srv"


def test_a_password_in_prose_ends_at_the_next_setting():
    assert masked_text("password=sword,fish;1,port=5 rejected") == "password=******,port=5 rejected"
