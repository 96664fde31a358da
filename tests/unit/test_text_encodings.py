"""Every reader of users' text files treats encodings alike, and an upgrade converts the files that 1.2 accepted."""

import io
from pathlib import Path
from unittest.mock import patch

import pytest

from crmd.classic_import.haresources import parse_haresources
from heartbeat.config.authkeys import parse_authkeys
from heartbeat.config.ha_cf import parse_ha_cf
from heartbeat.environment_file import read_assignments
from ipc.files.node_directories import NodeDirectories
from ipc.text.config_file_errors import render
from ipc.tool_error import Failure
from manage.common.text_files import text_of
from manage.installation.system.upgraded_files import upgrade_node_files
from manage.state.history.log_line_splitting import check_encoding
from ocf.page_check import read_check

PATH = Path("file")
UTF_16 = ("utf-16", "utf-16-le", "utf-16-be")


def parsed(result, value):
    if errors := [render(each) for each in result.problems if each.severity == "error"]:
        raise Failure(1, "\n".join(errors))
    return value


def web_check(data):
    with patch.object(Path, "read_bytes", lambda _: data):
        return read_check(PATH, "", "http://localhost")


READERS = {
    "ha.cf": ("bcast eth0\nnode n1 n2\n", lambda data: parsed(got := parse_ha_cf(data, PATH, "n1"), got.config)),
    "authkeys": ("auth 1\n1 sha256 secret\n", lambda data: parsed(got := parse_authkeys(data, PATH), got.keys)),
    "haresources": ("n1 192.0.2.1 \\\n nginx\n", lambda data: parsed(got := parse_haresources(data, PATH), got.lines)),
    "web check": ("test t\nurl /ok\nmatch html\nend\n", web_check),
    "crm script": ("node n1\n", lambda data: text_of(data, "file").split("\n")[1:]),
}


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize(("encoding", "end"), [("utf-8-sig", "\n"), ("utf-8", "\r\n"), ("latin-1", "\n")])
def test_a_byte_order_mark_crlf_or_a_latin_1_comment_changes_no_result(reader, encoding, end):
    text, read = READERS[reader]
    assert read(f"# Köln\n{text}".replace("\n", end).encode(encoding)) == read(f"# Koeln\n{text}".encode())


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("encoding", UTF_16)
def test_utf_16_gets_one_message_that_names_the_encoding(reader, encoding):
    text, read = READERS[reader]
    with pytest.raises(Failure, match=r"\Afile:1: .*encoding is not UTF-8.*UTF-16.*\Z"):
        read(text.encode(encoding))


@pytest.mark.parametrize("line", ["primitive köln", 'x a="b # köln"', "rule 1: #uname eq köln", "x ö # comment"])
def test_an_invalid_byte_outside_a_comment_rejects_the_whole_script(line):
    with pytest.raises(Failure, match="file:2: the file's encoding is not UTF-8"):
        text_of(f"node n1\n{line}\n".encode("latin-1"), "file")


def test_an_invalid_byte_in_a_comment_is_replaced():
    assert text_of("  #Köln\ncommit # für\n".encode("latin-1"), "file") == "  #K\ufffdln\ncommit # f\ufffdr\n"


def test_a_log_may_begin_with_nul_bytes_but_not_be_utf_16():
    check_encoding(io.BytesIO(b"\0" * 5 + b"2026-03-01T10:00:00Z a line\n"), "log")
    with pytest.raises(Failure, match="UTF-16"):
        check_encoding(io.BytesIO("2026-03-01T10:00:00Z a line\n".encode("utf-16-le")), "log")


def test_an_environment_file_in_utf_16_is_reported(tmp_path):
    (tmp_path / "heartbeat").write_text("PCMK_fail_fast=yes\n", "utf-16")
    assert [each.unread for each in read_assignments(tmp_path / "heartbeat")] == ["its encoding is not UTF-8"]


@pytest.mark.parametrize("encoding", UTF_16)
def test_an_upgrade_converts_the_files_of_a_node_once(tmp_path, encoding):
    directories = NodeDirectories(*[tmp_path] * 4)
    (tmp_path / "remote").mkdir()
    names = ("ha.cf", "authkeys", "haresources", "remote/clusters", "node-name")
    for name in (*names, "notes"):
        (tmp_path / name).write_text("# Köln\r\nnode n1\r\n", encoding, newline="")
        (tmp_path / name).chmod(0o600)
    assert len(list(upgrade_node_files(directories))) == len(names)
    for name in names:
        assert (tmp_path / name).read_bytes() == "# Köln\r\nnode n1\r\n".encode()
        assert (tmp_path / name).stat().st_mode & 0o777 == 0o600
    assert b"\0" in (tmp_path / "notes").read_bytes()
    assert list(upgrade_node_files(directories)) == []
