"""Handling of input copied from published guides or written by other programs."""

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
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.language.parse import parse_line
from manage.configuration.language.typo_warnings import warnings_for_object
from manage.state.history.log_locations import open_source
from pengine.document.operation_history import _history_entry

REPORT = ("outage/ha-log.txt", "outage/n1/ha-log.txt", "outage/n1/pengine/pe-input-1", "outage/n2/journal.log")


@pytest.mark.parametrize("above", ["", "tmp/cases/"])
@pytest.mark.parametrize("kind", ["tar", "zip"])
def test_merged_report_log_is_not_mistaken_for_a_node(tmp_path, kind, above):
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
def test_corrupt_report_archive_is_reported_with_the_cause(tmp_path, data, why):
    (tmp_path / "report").write_bytes(data)
    with pytest.raises(Failure, match=why):
        open_source(str(tmp_path / "report"))


@pytest.mark.parametrize(("rc", "status", "read"), [(-2, 2, 1), (-1, 4, 1), (7, 0, 7), (-1, -1, -1)])
def test_negative_exit_code_is_a_failure_unless_pending(rc, status, read):
    entry = parse_xml(f'<lrm_rsc_op id="d_stop_0" operation="stop" rc-code="{rc}" op-status="{status}"/>')
    assert _history_entry(entry).rc == read


@pytest.mark.parametrize("start", ["op_defaults op-options", "rsc_defaults rsc_defaults-options"])
def test_colon_after_a_standard_set_name_is_optional(start):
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
def test_typographic_quotes_are_reported(line):
    (told,) = warnings_for_object(parse_line(line))
    assert "to quote a value, use" in told


def test_apostrophe_is_not_reported_as_a_typographic_quote():
    assert not warnings_for_object(parse_line('primitive a Dummy params subject="the users\u2019"'))


def test_auth_directive_needs_no_space():
    assert parse_authkeys(b"auth1\n1 sha256 s3cret\n", Path("authkeys")).keys is not None


def test_active_key_can_be_changed_in_an_auth_line_without_a_space():
    data = b"auth1\n1 sha256 s3cret\n2 sha256 an0ther\n"
    changed = with_active_key(data, parse_authkeys(data, Path("authkeys")).keys, 2)
    assert changed == data.replace(b"auth1", b"auth2")


def test_udp_is_bcast():
    assert parse_ha_cf(b"udp eth0\nnode n1 n2\n", Path("ha.cf"), "n1").config.links == (Bcast("eth0", 694),)


@pytest.mark.parametrize(("spec", "prefix"), [("192.0.2.50//24/eth0", 24), ("192.0.2.50//eth0", None)])
def test_empty_address_fields_are_skipped(spec, prefix):
    result = parse_haresources(f"n1 IPaddr::{spec}\n".encode(), Path("haresources"), ("n1",))
    (address,) = result.lines[0].resources
    assert (address.prefix, address.device) == (prefix, "eth0")


def test_withdrawn_version_error_names_its_replacement():
    (report,) = validate_root(parse(b'<cib validate-with="pacemaker-1.1"/>'))
    assert "Replace it with pacemaker-1.2" in report.text


def test_value_over_the_limit_is_reported():
    with pytest.raises(ParseError, match="longer than the limit of 10,000,000 bytes"):
        parse(b'<cib a="' + b"x" * 20_000_000 + b'"/>')
