"""Tests for creating and applying patches with `crm_diff`."""

from __future__ import annotations

import io
from pathlib import Path

import pytest

from crmsh.tools import crm_diff
from tests.unit.cib.test_patch_formats import OLDER

Captured = pytest.CaptureFixture[str]


def document(epoch: int, nodes: str) -> str:
    inside = f"<configuration><nodes>{nodes}</nodes></configuration>"
    return f'<cib admin_epoch="0" epoch="{epoch}" num_updates="0">{inside}</cib>'


OLD = document(1, '<node id="1" uname="a"/><node id="2" uname="b"/>')
NEW = document(2, '<node id="2" uname="b"/><node id="1" uname="c"/>')


def test_patch_transforms_one_document_into_the_other(tmp_path: Path, capsys: Captured) -> None:
    assert crm_diff.main(["-O", OLD, "-N", NEW]) == 1
    patch = tmp_path / "patch.xml"
    patch.write_text(capsys.readouterr().out)
    assert crm_diff.main(["-O", OLD, "-p", str(patch)]) == 0
    result = capsys.readouterr().out
    assert crm_diff.main(["-O", result, "-N", NEW]) == 0
    assert capsys.readouterr().out == ""


def test_versions_and_attribute_order_are_ignored_on_request(capsys: Captured) -> None:
    assert crm_diff.main(["-O", OLD, "-N", OLD.replace('epoch="1"', 'epoch="7"'), "--no-version"]) == 0
    turned = OLD.replace('id="1" uname="a"', 'uname="a" id="1"')
    assert crm_diff.main(["-O", OLD, "-N", turned, "--cib"]) == 0
    assert crm_diff.main(["-O", OLD, "-N", turned]) == 1
    assert crm_diff.main(["-O", OLD, "-N", NEW, "--cib", "--no-version"]) == 64


def test_legacy_patch_applies_only_to_its_source_version(monkeypatch: pytest.MonkeyPatch, capsys: Captured) -> None:
    for epoch, status in ((1, 0), (2, 103), (0, 1)):
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(OLDER)))
        assert crm_diff.main(["-O", document(epoch, '<node id="1" uname="a"/>'), "-p", "-", "--cib"]) == status
    told = capsys.readouterr()
    assert '<node id="1" uname="b"/>' in told.out
    assert "the patch requires version 0.1.0, but the document is at 0.0.0" in told.err


def test_unreadable_or_incomparable_input_is_reported(capsys: Captured) -> None:
    assert crm_diff.main(["-O", OLD, "-N", "<cib"]) == 65
    assert crm_diff.main(["-o", "/nowhere/cib.xml", "-N", OLD]) == 65
    assert crm_diff.main(["-O", OLD, "-N", "<diff/>"]) == 65
    assert crm_diff.main(["-O", OLD]) == 64
    told = capsys.readouterr().err
    assert "/nowhere/cib.xml: No such file or directory" in told
    assert "/cib and /diff cannot be compared" in told
