"""Files as guides print them and as other programs leave them."""

import bz2
import io
import tarfile
import zipfile
from pathlib import Path

import pytest

from cib.schema import validate_root
from cib.tree.xml import ParseError, parse, parse_xml
from crmd.classic_import.haresources import parse_haresources
from heartbeat.config.authkeys import parse_authkeys
from heartbeat.config.authkeys_editing import with_active_key
from heartbeat.config.ha_cf import parse_ha_cf
from heartbeat.config.links import Bcast
from manage.common.crm_syntax_errors import LanguageError
from manage.common.tool_error import Failure
from manage.history.log_locations import open_source
from manage.language.parse import parse_line
from manage.language.typo_warnings import warnings_for_object
from pengine.document.operation_history import _history_entry

REPORT = ("outage/ha-log.txt", "outage/n1/ha-log.txt", "outage/n1/pengine/pe-input-1", "outage/n2/journal.log")


@pytest.mark.parametrize("above", ["", "tmp/cases/"])
@pytest.mark.parametrize("kind", ["tar", "zip"])
def test_the_joined_log_of_a_report_makes_no_node_of_it(tmp_path, kind, above):
    path = tmp_path / "report"
    with tarfile.open(path, "w:gz") if kind == "tar" else zipfile.ZipFile(path, "w") as archive:
        for name in REPORT:
            if kind == "tar":
                archive.addfile(tarfile.TarInfo(above + name), io.BytesIO())
            else:
                archive.writestr(above + name, "")
    source = open_source(str(path))
    try:
        assert [node.name for node in source.nodes] == ["n1", "n2"]
        assert (source.nodes[0].inputs / "pe-input-1").exists()
    finally:
        source.close()


@pytest.mark.parametrize(
    ("data", "why"),
    [(bz2.compress(b"report" * 99)[:30], "truncated"), (b"\x28\xb5\x2f\xfd....", "compressed with zstd")],
)
def test_a_report_that_cannot_be_unpacked_is_told_with_the_cause(tmp_path, data, why):
    (tmp_path / "report").write_bytes(data)
    with pytest.raises(Failure, match=why):
        open_source(str(tmp_path / "report"))


@pytest.mark.parametrize(("rc", "status", "read"), [(-2, 2, 1), (-1, 4, 1), (7, 0, 7), (-1, -1, -1)])
def test_a_result_below_zero_is_a_failure_unless_it_is_pending(rc, status, read):
    entry = parse_xml(f'<lrm_rsc_op id="d_stop_0" operation="stop" rc-code="{rc}" op-status="{status}"/>')
    assert _history_entry(entry).rc == read


@pytest.mark.parametrize("start", ["op_defaults op-options", "rsc_defaults rsc_defaults-options"])
def test_the_usual_name_of_a_set_may_lack_its_colon(start):
    assert parse_line(f"{start} timeout=600") == parse_line(f"{start}: timeout=600")


@pytest.mark.parametrize(
    ("line", "why"),
    [
        ("property maintenace-mode stonith-enabled=true", "expected NAME=VALUE"),
        ("crm(live)configure# commit", "this looks like a copied prompt"),
        ("crm(live/n1)# status", "this looks like a copied prompt"),
        ("[root@n1 ~]# crm status", "this looks like a copied prompt"),
        ("root@n1:~# crm status", "this looks like a copied prompt"),
        ("> params ip=192.0.2.1", "this looks like a copied prompt"),
        ("; the address", "a comment must start with #"),
        ("//the address", "a comment must start with #"),
        ("primitive a Dummy // the address", "a comment must start with #"),
        ("crm configure primitive a Dummy", "remove 'crm configure' from the start"),
        ("location l a \u2212inf: n1", "replace the typographic dash"),
        ("colocation c \u2013100: a b", "replace the typographic dash"),
        ("primitive s lsb:heartbeat:worker", "expected lsb:worker"),
        ("primitive s systemd:heartbeat:worker", "expected systemd:worker"),
        ("primitive s stonith:heartbeat:external/ssh", "expected stonith:external/ssh"),
        ("primitive s stonith:ssh params hostlist=\u201cn1 n2\u201d", "\u201c is not a valid quotation mark"),
    ],
)
def test_a_line_is_refused_with_its_cause(line, why):
    with pytest.raises(LanguageError) as refusal:
        parse_line(line)
    assert why in str(refusal.value)


def test_a_unit_may_have_colons():
    assert parse_line("primitive s systemd:fsck@pci-0:1").agent.type == "fsck@pci-0:1"


@pytest.mark.parametrize(
    "line",
    [
        "primitive a IPaddr2 params ip=\u201c192.0.2.10\u201d",
        "primitive a IPaddr2 params ip=&quot;192.0.2.10&quot;",
        "primitive a Dummy op monitor interval=\u201d10s\u2033",
        "property stonith-enabled=\u201efalse\u201c",
    ],
)
def test_false_quotes_in_a_value_are_told(line):
    (told,) = warnings_for_object(parse_line(line))
    assert "to quote a value, use" in told


def test_an_apostrophe_in_a_text_is_no_false_quote():
    assert not warnings_for_object(parse_line('primitive a Dummy params subject="the users\u2019"'))


def test_auth_needs_no_blank():
    assert parse_authkeys(b"auth1\n1 sha256 s3cret\n", Path("authkeys")).keys is not None


def test_the_key_to_seal_with_is_changed_in_such_a_file_too():
    data = b"auth1\n1 sha256 s3cret\n2 sha256 an0ther\n"
    changed = with_active_key(data, parse_authkeys(data, Path("authkeys")).keys, 2)
    assert changed == data.replace(b"auth1", b"auth2")


def test_udp_is_bcast():
    assert parse_ha_cf(b"udp eth0\nnode n1 n2\n", Path("ha.cf"), "n1").config.links == (Bcast("eth0", 694),)


@pytest.mark.parametrize(("spec", "prefix"), [("192.0.2.50//24/eth0", 24), ("192.0.2.50//eth0", None)])
def test_empty_parts_of_an_address_are_passed_over(spec, prefix):
    result = parse_haresources(f"n1 IPaddr::{spec}\n".encode(), Path("haresources"), ("n1",))
    (address,) = result.lines[0].resources
    assert (address.prefix, address.device) == (prefix, "eth0")


def test_a_withdrawn_version_names_the_one_to_write():
    (report,) = validate_root(parse(b'<cib validate-with="pacemaker-1.1"/>'))
    assert "Replace it with pacemaker-1.2" in report.text


def test_a_value_beyond_the_limit_is_told_as_that():
    with pytest.raises(ParseError, match="longer than the limit of 10,000,000 bytes"):
        parse(b'<cib a="' + b"x" * 20_000_000 + b'"/>')
