"""A secret is masked alike on every way out of the configuration."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from manage.comparison import configuration_text
from manage.configuration.as_json import json_of
from manage.configuration.show import text_of, xml_of
from manage.configuration.working_copy import WorkingCopy
from manage.language.secret_values import MASK, PATTERNS
from manage.report.masking import Masking
from tests.unit.crmsh.samples import TWO_NODES

NAMES = ("passwd", "ADMIN_PASSWORD", "api_key", "community")
WAYS_OUT: dict[str, Callable[[WorkingCopy], str]] = {
    "lines": lambda copy: text_of(copy, copy.objects()),
    "JSON": lambda copy: json_of(copy.objects(), PATTERNS),
    "XML": lambda copy: xml_of(copy, copy.objects(), PATTERNS),
    "comparison": lambda copy: configuration_text(copy.text.encode()),
    "report": lambda copy: Masking().document(copy.text.encode()).decode(),
}


@pytest.mark.parametrize("way", WAYS_OUT)
def test_a_secret_is_masked_on_every_way_out(way: str) -> None:
    pairs = "".join(f'<nvpair id="s-{name}" name="{name}" value="hidden"/>' for name in NAMES)
    ip = '<nvpair id="vip-instance_attributes-ip"'
    shown = WAYS_OUT[way](WorkingCopy.from_bytes(TWO_NODES.replace(ip, pairs + ip).encode()))
    assert "hidden" not in shown
    assert shown.count(MASK) == len(NAMES)
    assert "192.0.2.10" in shown
