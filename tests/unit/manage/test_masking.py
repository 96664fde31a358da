"""Secrets are masked in every output format."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from cib.catalogue.option_definition import Setting
from console.drafts.form_fields import field_of
from ipc.access.secret_masking import MASK, PATTERNS, shown
from manage.configuration.as_json import json_of
from manage.configuration.show import text_of, xml_of
from manage.configuration.working_copy import WorkingCopy
from manage.report.secret_masking import Masking
from manage.text_diff import configuration_text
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
    for text in (lines, f'primitive share Dummy params fake="{Masking().text(value)}"'):
        (tmp_path / "shown").write_text(text)
        after = run(path, f"configure load update {tmp_path}/shown").cib
        assert ("hush" in after, MASK in after) == (True, False)


@pytest.mark.parametrize(
    "value", ["rw,user=ann,bypass=1", "http://example.org:80/a@b", "mysqladmin --port 3 ping", "mkdir -p /a", "a=b"]
)
def test_other_values_are_shown(value):
    assert (shown("options", value), Masking().text(value)) == (value, value)
