"""Tests for describing result codes with `crm_error`."""

from __future__ import annotations

import pytest

from crmsh.tools import crm_error

Captured = pytest.CaptureFixture[str]


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (["-X", "78"], "Invalid configuration\n"),
        (["-n", "-X", "137"], "CRM_EX_UNKNOWN - Interrupted by signal\n"),
        (["-n", "-r", "--", "-1005", "13"], "pcmk_rc_node_unknown - Node not found\nEACCES - Permission denied\n"),
        (["-n", "-r", "0"], "pcmk_rc_ok - OK\n"),
        (["-n", "214"], "pcmk_err_node_unknown - Node not found\n"),
    ],
)
def test_crm_error_explains_exit_return_and_legacy_codes(capsys: Captured, arguments: list[str], text: str) -> None:
    assert crm_error.main(arguments) == 0
    assert capsys.readouterr().out == text


def test_crm_error_requires_a_number(capsys: Captured) -> None:
    assert crm_error.main(["-X", "failed"]) == 64
    assert "invalid code 'failed'" in capsys.readouterr().err
