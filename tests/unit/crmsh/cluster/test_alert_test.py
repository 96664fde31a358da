"""`alert test` explains why an alert would not receive a type of event."""

from pathlib import Path

import pytest

from tests.unit.crmsh.configuration.test_constraint_retargeting import CLUSTER, configure
from tests.unit.crmsh.shell import run


@pytest.mark.parametrize(
    ("configured", "kind", "why"),
    [
        ("select nodes", "fencing", "its select clause excludes them"),
        ("meta services=true select nodes", "fencing", "its select clause excludes them"),
        ("", "service", "they require the meta attribute services=true"),
        ("meta services=only select nodes", "node", "its meta attribute services=only excludes them"),
        ("meta services=true", "service", ""),
    ],
)
def test_setting_that_excludes_an_event_type_is_reported(tmp_path: Path, configured: str, kind: str, why: str) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_text(CLUSTER)
    configure(cib, f"alert log /bin/true {configured}")
    ran = run(cib, f"alert test log {kind}")
    assert not ran.failed, ran.err
    assert ran.err.partition(f"the cluster does not send {kind} events to 'log': ")[2].strip() == why


def test_the_credentials_of_a_webhook_are_not_printed(tmp_path):
    cib = tmp_path / "cib.xml"
    cib.write_text(CLUSTER)
    configure(cib, 'alert log /bin/true to "https://bot:hush@chat.example/hooks/hush"')
    assert "for https://chat.example/******" in run(cib, "alert test log node").out
