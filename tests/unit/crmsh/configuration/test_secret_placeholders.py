"""A commit does not leave a resource or an alert with a mask, or with a reference to a secret that is not stored."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from cib.access.masking import without_secrets
from cib.tree.xml import parse_xml, to_text
from console.drafts.agent_metadata import KnownAgents
from console.drafts.draft import DraftedConfiguration
from console.drafts.validation import problems_of
from manage.cib_backend import FileBackend
from manage.configuration.working_copy import WorkingCopy
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

PASSWORD = "primitive app Dummy params passwd=Hush1"
TOKEN = "alert pager /bin/true attributes token=Hush2"
WEBHOOK = 'alert hook /bin/true to "https://bot:Hush3@chat.example/hooks/Hush4"'
MASKED_EXPORTS = ["show", "show json", "report"]
LOADS = ["load update", "load replace", "load push", "apply"]


class Cluster(FileBackend):
    """A file that counts as the cluster's CIB."""

    live = True

    def client(self):
        return None


@pytest.fixture
def cib(tmp_path, monkeypatch):
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def export(cib: Path, how: str) -> Path:
    file = cib.with_name("export")
    if how == "report":
        file.write_text(to_text(without_secrets(parse_xml(cib.read_bytes()))))
    else:
        file.write_text(run(cib, f"configure {how}").out)
    return file


@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize("how", [*MASKED_EXPORTS, "show xml", "save -", "save xml -"])
def test_an_export_keeps_its_values_in_the_same_cluster(cib, how, load):
    run(cib, "configure", PASSWORD, TOKEN, WEBHOOK)
    ran = run(cib, f"configure {load} {export(cib, how)}")
    assert (ran.failed, ran.cib.count("Hush"), "******" in ran.cib) == (False, 4, False)


@pytest.mark.parametrize(("how", "words"), [("show", ""), ("report", "xml")])
def test_masked_text_from_a_filter_keeps_its_values(cib, how, words):
    run(cib, "configure", PASSWORD, TOKEN, WEBHOOK)
    ran = run(cib, f"configure filter 'cat {export(cib, how)}' {words}")
    assert (ran.failed, ran.cib.count("Hush"), "******" in ran.cib) == (False, 4, False)


@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize("how", ["show xml", "save -", "save xml -"])
def test_an_unmasked_export_keeps_its_values_in_another_cluster(cib, how, load):
    run(cib, "configure", PASSWORD, TOKEN, WEBHOOK)
    file = export(cib, how)
    cib.write_text(TWO_NODES)
    assert run(cib, f"configure {load} {file}").cib.count("Hush") == 4


@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize("how", MASKED_EXPORTS)
@pytest.mark.parametrize("line", [TOKEN, WEBHOOK])
def test_a_masked_token_or_url_is_rejected_in_another_cluster(cib, line, how, load):
    run(cib, f"configure {line}")
    file = export(cib, how)
    cib.write_text(TWO_NODES)
    ran = run(cib, f"configure {load} {file}")
    assert (ran.failed, ran.cib) == (True, TWO_NODES)
    assert "is masked as ******, and the cluster has no previous value" in ran.err


def test_force_restores_the_services_of_an_export_with_a_masked_url(cib):
    run(cib, "configure primitive app Dummy", f"configure {WEBHOOK}")
    file = export(cib, "show")
    cib.write_text(TWO_NODES)
    ran = run(cib, f"configure load replace {file}", force=True)
    assert 'id="app"' in ran.cib
    assert "recipient is masked as ******" in ran.err


@pytest.mark.parametrize("method", ["update", "replace", "push"])
@pytest.mark.parametrize("how", ["show", "report"])
def test_a_masked_password_is_loaded_with_a_warning_and_can_be_set_afterwards(cib, how, method):
    run(cib, f"configure {PASSWORD}")
    file = export(cib, how)
    cib.write_text(TWO_NODES)
    ran = run(cib, f"configure load {method} {file}", "resource secret app set passwd Hush1")
    assert (ran.failed, "******" in ran.cib) == (False, False)
    assert any(line.startswith("WARNING") and "passwd is masked" in line for line in ran.err.splitlines())


def on_cluster(cib, *lines, force=False):
    return run(cib, "options check-frequency never", *lines, force=force, backend=Cluster(str(cib)))


def renamed_export(cib: Path, how: str = "save -") -> Path:
    """Give `app` a stored secret, and return an export in which its ID is `shop`."""
    run(cib, "configure primitive app Dummy", "resource secret app set passwd Hush1")
    file = export(cib, how)
    file.write_text(file.read_text().replace("app", "shop"))
    return file


@pytest.mark.parametrize("how", ["save -", "show"])
@pytest.mark.parametrize("command", ["load replace {}", "load push {}", "filter 'cat {}'", "apply {}"])
def test_a_new_id_that_loses_a_stored_secret_is_rejected(cib, command, how):
    file = renamed_export(cib, how)
    before = cib.read_text()
    ran = on_cluster(cib, f"configure {command.format(file)}")
    assert (ran.failed, ran.cib) == (True, before)
    assert "'crm configure rename'" in ran.err or "'crm resource secret'" in ran.err


def test_a_new_id_is_accepted_once_its_secret_is_stored(cib, tmp_path):
    file = renamed_export(cib)
    assert "first run 'cibsecret -C set shop passwd'" in on_cluster(cib, f"configure load replace {file}").err
    (tmp_path / "state/secrets/shop").mkdir()
    (tmp_path / "state/secrets/shop/passwd").write_text("Hush1")
    ran = on_cluster(cib, f"configure load replace {file}")
    assert (ran.failed, 'id="shop"' in ran.cib, "cibsecret" in ran.err) == (False, True, False)


def test_a_user_who_cannot_check_the_secrets_must_force_a_new_id(cib, monkeypatch):
    file, stat = renamed_export(cib), os.stat

    def unprivileged(path, **options):
        if "/state/secrets/" in str(path):
            raise PermissionError
        return stat(path, **options)

    monkeypatch.setattr(os, "stat", unprivileged)
    assert "only root on a cluster member can check it" in on_cluster(cib, f"configure load replace {file}").err
    assert 'id="shop"' in on_cluster(cib, f"configure load replace {file}", force=True).cib
    assert "secret" not in on_cluster(cib, "configure primitive new Dummy params passwd=lrm://").err


@pytest.mark.parametrize(
    "lines", [["primitive new Dummy passwd=lrm://"], ["rsc_template base Dummy passwd=lrm://", "primitive new @base"]]
)
def test_a_secret_that_is_stored_after_the_commit_gives_one_warning(cib, lines):
    ran = on_cluster(cib, "configure", *lines)
    assert (ran.failed, ran.err.count("until you run 'cibsecret -C set new passwd'")) == (False, 1)
    assert "secret" not in on_cluster(cib, "configure primitive other Dummy").err


def test_a_shadow_cib_that_loses_a_stored_secret_is_not_committed(cib, monkeypatch):
    file = renamed_export(cib)
    before = cib.read_text()
    monkeypatch.setenv("CIB_shadow_dir", str(cib.parent))
    monkeypatch.setattr("crmsh.levels.configuration.cib._active", lambda: Cluster(str(cib)))
    ran = on_cluster(cib, "cib new trial", f"configure load replace {file}", "cib commit trial")
    assert (ran.failed, ran.cib) == (True, before)
    assert "the secret passwd belongs to app" in ran.err
    assert 'id="shop"' in on_cluster(cib, "cib commit trial", force=True).cib


def test_a_console_draft_that_loses_a_stored_secret_has_an_error(cib):
    renamed_export(cib)
    copy = WorkingCopy.from_bytes(cib.read_bytes())
    copy.rename("app", "shop")
    found = problems_of(DraftedConfiguration(1, copy, (), ("app", "shop")), KnownAgents(), live=True)
    assert [(each.object, each.severity) for each in found if each.code == "secret.not-stored"] == [("shop", "error")]


def test_returning_to_an_id_with_an_outdated_secret_causes_a_warning(cib):
    run(cib, "configure primitive app Dummy", "resource secret app set passwd Hush1")
    before = export(cib, "save -")
    assert "differs" not in run(cib, "configure rename app shop").err
    run(cib, "resource secret shop set passwd Hush2")
    ran = on_cluster(cib, f"configure load replace {before}")
    assert (ran.failed, "the secret passwd differs from that of shop" in ran.err) == (False, True)
