"""Secrets are masked in every output format."""

from __future__ import annotations

import re
from collections.abc import Callable

import pytest

from cib.catalogue.option_definition import Setting
from ipc.access.secret_masking import MASK, PATTERNS, shown, with_secrets_of
from manage.common.secrets_in_files import Masking
from manage.configuration.editing.as_json import json_of
from manage.configuration.editing.show import text_of, xml_of
from manage.configuration.editing.text_diff import configuration_text
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.drafts.form_fields import field_of
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

NAMES = ("passwd", "ADMIN_PASSWORD", "api_key", "community", "slack_webhook_url")
WAYS_OUT: dict[str, Callable[[WorkingCopy], str]] = {
    "lines": lambda copy: text_of(copy, copy.objects()),
    "JSON": lambda copy: json_of(copy.objects(), PATTERNS),
    "XML": lambda copy: xml_of(copy, copy.objects(), PATTERNS),
    "comparison": lambda copy: configuration_text(copy.text.encode()),
    "report": lambda copy: Masking().document(copy.text.encode()).decode(),
}


@pytest.mark.parametrize("way", WAYS_OUT)
def test_secret_is_masked_in_every_output(way: str) -> None:
    pairs = "".join(f'<nvpair id="s-{name}" name="{name}" value="hidden"/>' for name in NAMES)
    ip = '<nvpair id="vip-instance_attributes-ip"'
    shown = WAYS_OUT[way](WorkingCopy.from_bytes(TWO_NODES.replace(ip, pairs + ip).encode()))
    assert "hidden" not in shown
    assert shown.count(MASK) == len(NAMES)
    assert "192.0.2.10" in shown


@pytest.mark.parametrize(
    "value",
    [
        "rw,username=ann,password=hush,vers=3.0",
        "user=ann,pass=hush",
        "username=ann%hush,rw",
        "name=admin,secret=hush==",
        "PGPASSWORD=hush psql -c ''",
        "/usr/bin/curl -f https://ann:hush@example.org/",
        "curl -s -u ann:hush example.org",
        "/usr/bin/mysqladmin -uroot -phush ping",
        "mariadb-admin -p'hush now' ping",
        "redis-cli -h ::1 -a hush ping",
        "check --password hush",
        "Server=db;Uid=ann;Pwd=hush",
        "Bearer hush.0123",
    ],
)
def test_embedded_password_is_masked_and_survives_a_reload(tmp_path, value):
    (path := tmp_path / "cib.xml").write_text(TWO_NODES)
    assert not run(path, f'configure primitive share Dummy params fake="{value}"').failed
    lines = run(path, "configure show share").out
    ways = (lines, run(path, "configure show json share").out, Masking().text(f"it has failed: {value}"))
    assert [("hush" in text, MASK in text) for text in ways] == [(False, True)] * 3
    assert b"hush" not in Masking().document(path.read_bytes())
    assert "hush" not in field_of(Setting("fake", "string", "", ""), "", value).value
    for text in (lines, f'primitive share Dummy params fake="{Masking(keeps_urls=True).text(value)}"'):
        (tmp_path / "shown").write_text(text)
        after = run(path, f"configure load update {tmp_path}/shown").cib
        assert ("hush" in after, MASK in after) == (True, False)


@pytest.mark.parametrize(
    "value", ["rw,user=ann,bypass=1", "http://example.org:80/a@b", "mysqladmin --port 3 ping", "mkdir -p /a", "a=b"]
)
def test_other_values_are_shown(value):
    assert (shown("options", value), Masking(keeps_urls=True).text(value)) == (value, value)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("cmdline_options", "-D -p 2222 -o PasswordAuthentication=no"),
        ("options", "name=web,secretfile=/etc/ceph/web.key,noatime"),
        ("passwd", "lrm://"),
        ("passwd", ""),
        ("passwd_script", "/usr/local/bin/bmc-password"),
    ],
)
def test_a_value_without_a_secret_is_shown(name, value):
    assert shown(name, value) == value


def test_a_pattern_of_the_user_masks_a_path():
    assert shown("passwd_script", "/bin/a", (*PATTERNS, "passwd_*")) == MASK


@pytest.mark.parametrize(
    "marked",
    [
        "--token=<a> --workers=4",
        "--password=<a,b=c;d> --workers=4",
        "--password=<'a b'> run",
        '--password=<"a \\" -b"c> run',
        "--password=<a\\ b> run",
        "--password=<'a -b run>",
        "--password=<$(echo a b)> run",
        "--password <'a b'> --port 3",
        "--password <a> --api-key <b> --pass <c> --keyfile /etc/key",
        "'--password=<a b>' run",
        "don't --password=<'a b'> run",
        'sh -c "x --password=<\\"a b\\">"',
        'curl -u "ann:<a b>" example.org',
        "curl -H 'Authorization: Bearer <a>' example.org",
        """--token=<a> -d '{"password": <"b c"}'>""",
        "mysqladmin -uroot -p<a> ping",
        "user=ann,password=<a b -c d=e>,vers=3.0",
        "user=ann,password=<a,b,,c=d>,ro,noatime",
        "-o 'password=<a -b>' -v",
        "username=ann%<a b>,rw",
        "Server=db;Pwd=<{a;b=c} d>;Port=3",
        "host=db password=<a b> port=3",
        "PGPASSWORD=<a> /usr/bin/psql -l",
        "https://ann:<a@b>@example.org/x?token=<c>&page=2",
        "password=<a\nb>",
    ],
)
def test_only_the_secret_parts_of_a_value_are_masked(marked):
    value, masked = re.sub("[<>]", "", marked), re.sub("<[^>]*>", MASK, marked)
    assert shown("options", value) == masked
    assert with_secrets_of(value, f"nice {masked}") == f"nice {value}"


@pytest.mark.parametrize("url", ["https://h.example/ping/hush", "https://h.example?k=hush", "ftp://hush@h.example"])
def test_a_report_keeps_only_the_scheme_and_host_of_a_url(url):
    kept = f"{url.partition(':')[0]}://h.example/{MASK}"
    assert Masking().text(f"curl '{url}' failed") == f"curl '{kept}' failed"
    document = f'<op description="See {url}"><!-- {url} --><nvpair name="check" value="curl {url}"/></op>'
    assert Masking().document(document.encode()).decode().count(kept) == 3
