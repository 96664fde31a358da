"""The validator warns about settings that the cluster ignores, and knows every setting that the cluster reads."""

import ast
import io
from importlib import import_module
from pathlib import Path

import pytest

from cib.catalogue.setting_names import ALERT_NAMES, META_NAMES, OPERATION_NAMES
from cib.typed_views.empty_cib import empty_document
from crmd.alerts.events import OWN_KINDS
from crmsh.tools import crm_verify
from manage.configuration.checks.verify import verify
from manage.configuration.editing.working_copy import WorkingCopy
from tests.unit.crmsh.shell import run

ROOT = Path(__file__).parents[3]
TYPOS = "primitive p ocf:pacekeeper:Dummy meta is_managed=false target_role=Stopped op stop timout=300s"


def configured(text=""):
    copy = WorkingCopy(empty_document().root)
    for line in ("property stonith-enabled=false", *text.splitlines()):
        copy.enter(line)
    return copy.document


def reports(text):
    return verify(configured(text))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("primitive p Dummy params target_role=Stopped", "did you mean 'meta target-role'?"),
        ("primitive p Dummy op monitor interval=5 is-managed=false", "did you mean 'meta is-managed'?"),
        ("primitive p Dummy meta on-fail=block", "directly after 'op NAME'"),
        ("primitive p Dummy op stop op_params timeout=300", "directly after 'op NAME'"),
        ("primitive p Dummy op monitor interval=5 op_meta enabled=false", "directly after 'op NAME'"),
        ("primitive p Dummy meta promotable=true", "on a clone"),
        ("primitive p Dummy meta clone-max=1\nclone c p", "on a clone"),
        ("primitive p Dummy meta stickiness=1", "did you mean 'resource-stickiness'?"),
        ("primitive p Dummy meta restart-type=restart", "obsolete"),
        ("primitive p Dummy op start start-delay=soon", "the value is 'soon'"),
        ("op_defaults on-fail=blok", "the value is 'blok', expected restart"),
        ("op_defaults migration-threshold=3", "in rsc_defaults"),
        ("rsc_defaults no-quorum-policy=ignore", "crm configure property"),
        ("property resource-stickiness=100", "in rsc_defaults"),
        ("property maintenance=true", "did you mean 'maintenance-mode'?"),
    ],
)
def test_misplaced_or_invalid_setting_gets_one_warning(text, expected):
    [report] = reports(text)
    assert report.severity == "warning"
    assert expected in report.text


def test_custom_and_effective_settings_get_no_warning():
    assert not reports(
        "primitive p Dummy params timeout=5 remote_port=1 priority=1 meta owner=dba my-priority=1 notify=true "
        "op monitor interval=5 OCF_CHECK_LEVEL=10 depth=0 trace_ra=1 tolerated-failures=1 op_params timeout=9\n"
        "clone c p meta clone-max=2 master-max=1\nproperty tool: last-run=1\nop_defaults on-fail=block team=a"
    )


def test_typos_are_reported_once_and_fail_only_their_own_commit(tmp_path, capsys, monkeypatch):
    (cib := tmp_path / "cib.xml").write_bytes(configured().to_bytes())
    assert run(cib, f"configure {TYPOS}").failed
    for command in (f"configure {TYPOS}", "configure verify"):
        ran = run(cib, command, force=TYPOS in command)
        assert not ran.failed
        assert [ran.err.count(f"mean '{name}'?") for name in ("is-managed", "target-role", "timeout")] == [1, 1, 1]
    assert crm_verify.main(["-x", str(cib)]) == 0
    assert "ignores 'timout' in the stop operation of 'p'" in capsys.readouterr().err
    # crmsh treats any output of this command as a failed commit.
    monkeypatch.setattr("sys.stdin", io.StringIO(cib.read_text()))
    assert crm_verify.main(["-V", "-p"]) == 0
    assert capsys.readouterr().err == ""


def meta_names_read(path):
    """Yield the constant keys that a module looks up in a mapping named `meta`, except in the graph's actions."""
    source = path.read_text()
    for node in ast.walk(ast.parse(source if "meta" in source else "")):
        match node:
            case (
                ast.Call(func=ast.Attribute(value=mapping, attr="get"), args=[key, *_])
                | ast.Subscript(value=mapping, slice=key, ctx=ast.Load())
                | ast.Compare(left=key, ops=[ast.In() | ast.NotIn()], comparators=[mapping])
                | ast.Call(args=[mapping, key, *_])
            ) if "meta" in (getattr(mapping, "id", ""), getattr(mapping, "attr", "")):
                if ast.unparse(mapping) in ("action.meta", "pseudo.meta", "then.meta"):
                    continue
                if isinstance(key, ast.Constant):
                    yield key.value
                elif isinstance(key, ast.Name) and key.id.isupper():
                    yield getattr(import_module(".".join(path.relative_to(ROOT).with_suffix("").parts)), key.id)


def test_scheduler_and_alerts_read_only_settings_of_the_catalogue():
    """`test_effects.py` checks the converse. `EffectiveOptions` rejects a cluster option outside the catalogue."""
    read = {name for path in ROOT.glob("pengine/**/*.py") for name in meta_names_read(path)}
    assert {"is-managed", "on-fail", "start-retry-delay", "promoted-max"} <= read
    assert read - META_NAMES - OPERATION_NAMES == {"type"}  # XML attributes also count as meta attributes.
    assert {*meta_names_read(ROOT / "crmd/alerts/configuration.py"), *OWN_KINDS.values(), "enabled"} == ALERT_NAMES
