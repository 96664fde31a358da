"""A commit does not leave a resource or an alert with a mask, or with a reference to a secret that is not stored."""

from __future__ import annotations

import cProfile
import os
from pathlib import Path

import pytest

from cib.access.masking import without_secrets
from cib.requests import Request
from cib.tree.xml import parse_xml, to_text
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.configuration.change.raw_requests import apply_requests
from manage.configuration.change.review import Review
from manage.configuration.checks.precommit_checks import CheckPolicy
from manage.configuration.editing.load_files import parse_text
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.drafts.agent_metadata import KnownAgents
from manage.frontend.drafts.problems import problems_of
from manage.frontend.drafts.text_editing import replace_from_text, whole_text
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
    monkeypatch.setattr("manage.configuration.apply.procedure.require_current_copy", lambda _backend: None)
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
@pytest.mark.parametrize("line", [PASSWORD, TOKEN, WEBHOOK, 'primitive app Dummy description="password: Hush5"'])
def test_a_mask_is_rejected_in_another_cluster_even_with_force(cib, line, how, load):
    run(cib, f"configure {line}")
    file = export(cib, how)
    cib.write_text(TWO_NODES)
    ran = run(cib, f"configure {load} {file}", force=True)
    assert (ran.failed, ran.cib) == (True, TWO_NODES)
    assert "is masked as ******" in ran.err


def edited_export(cib: Path, old: str, new: str) -> Path:
    file = export(cib, "show")
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))
    return file


@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize(("old", "new"), [("primitive app", "primitive shop"), ("passwd=", "password=")])
def test_a_mask_under_another_id_or_name_is_rejected(cib, load, old, new):
    before = run(cib, f"configure {PASSWORD}").cib
    ran = run(cib, f"configure {load} {edited_export(cib, old, new)}", force=True)
    assert (ran.failed, ran.cib) == (True, before)


SERVER = 'primitive app Dummy params fake="--token=Hush1 --workers=4"'


@pytest.mark.parametrize("load", LOADS)
def test_the_visible_part_of_a_masked_value_is_compared_and_loaded(cib, load):
    run(cib, f"configure {SERVER}")
    file = export(cib, "show")
    run(cib, "resource param app set fake '--token=Hush2 --workers=400'")
    assert run(cib, f"configure apply --check {file}").out.splitlines()[-1] == "changed"
    assert 'value="--token=Hush2 --workers=4"' in run(cib, f"configure {load} {file}").cib


@pytest.mark.parametrize("new", ["--password=******", "--tokn=******", "--token=******x"])
def test_a_mask_that_follows_other_text_is_rejected(cib, new):
    before = run(cib, f"configure {SERVER}").cib
    ran = run(cib, f"configure load update {edited_export(cib, '--token=******', new)}", force=True)
    assert (ran.failed, ran.cib) == (True, before)


HOOKS = "alert hook /bin/true to https://h.example/Hush1 meta timeout=5s to https://h.example/Hush2 meta timeout=9s"
PER_NODE = (
    "primitive app Dummy params 2: rule #uname eq alpha passwd=Hush1 params 1: rule #uname eq beta passwd=Hush2 "
    "op monitor interval=7s"
)


@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize("how", MASKED_EXPORTS)
def test_unedited_masks_that_look_alike_keep_their_values(cib, how, load):
    run(cib, "configure", HOOKS, PER_NODE)
    before = run(cib, "configure save app hook -").out
    assert not run(cib, f"configure {load} {export(cib, how)}").failed
    assert run(cib, "configure save app hook -").out == before


def test_masks_that_look_alike_allow_an_edit_elsewhere_in_their_object(cib):
    run(cib, f"configure {PER_NODE}")
    before = run(cib, "configure save -").out
    assert not run(cib, f"configure load update {edited_export(cib, '=7s', '=8s')}").failed
    assert run(cib, "configure save -").out == before.replace("=7s", "=8s")


@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize(("line", "one", "other"), [(HOOKS, "=5s", "=9s"), (PER_NODE, "eq alpha", "eq beta")])
def test_exchanged_masks_that_look_alike_are_rejected(cib, load, line, one, other):
    before = run(cib, f"configure {line}").cib
    file = export(cib, "show")
    file.write_text(file.read_text().replace(one, "\0").replace(other, one).replace("\0", other))
    ran = run(cib, f"configure {load} {file}", force=True)
    assert (ran.failed, ran.cib) == (True, before)


@pytest.mark.parametrize("load", LOADS)
def test_a_configuration_with_old_masks_is_reported_and_still_loads(cib, load):
    run(cib, "configure", "# password: Hush1", PASSWORD, WEBHOOK)
    cib.write_text(export(cib, "report").read_text())
    ran = run(cib, f"configure {load} {export(cib, 'show')}", "configure rename app shop", "configure group all shop")
    assert (ran.failed, ran.cib.count("******")) == (False, 3)
    health = " ".join(run(cib, "cluster health").out.split())
    for text in ("passwd of shop contains the mask", "recipient of hook contains", "'crm configure edit shop'"):
        assert text in health


def test_masks_are_no_finding_for_a_user_who_may_not_read_secrets(cib):
    run(cib, "configure", PASSWORD)
    cib.write_text(export(cib, "report").read_text().replace("<status>", '<status secrets-masked="true">'))
    assert "******" in cib.read_text()
    assert "contains the mask" not in run(cib, "cluster health").out


def test_the_work_to_restore_masks_is_linear(cib):
    def calls(count):
        lines = (f"# password: c{n}\nprimitive r{n} Dummy params passwd=p{n}\n" for n in range(count))
        copy = WorkingCopy.from_bytes(TWO_NODES.encode())
        replace_from_text(copy, "".join(lines))
        copy = WorkingCopy(copy.cib)
        entries = parse_text(whole_text(copy), "shown")
        with cProfile.Profile() as profile:
            load_objects(copy, [each.thing for each in entries], "replace", [each.remarks for each in entries])
        assert "******" not in copy.text
        return sum(each.callcount for each in profile.getstats())

    assert calls(200) < 4.5 * calls(50)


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


def test_a_raw_request_that_loses_a_stored_secret_needs_force(cib):
    renamed_export(cib)
    before = cib.read_text()
    replacement = [Request("replace", xml=before.replace('"app', '"shop').encode())]
    with pytest.raises(Failure, match="the secret passwd belongs to app"):
        apply_requests(Cluster(str(cib)), replacement)
    assert cib.read_text() == before
    apply_requests(Cluster(str(cib)), replacement, force=True)
    assert 'id="shop"' in cib.read_text()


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
    found = problems_of(Review(copy, FileBackend(str(cib)), CheckPolicy(agent_source=KnownAgents())))
    assert [(each.object, each.severity) for each in found if each.code == "secret.not-stored"] == [("shop", "error")]


def test_returning_to_an_id_with_an_outdated_secret_causes_a_warning(cib):
    run(cib, "configure primitive app Dummy", "resource secret app set passwd Hush1")
    before = export(cib, "save -")
    assert "differs" not in run(cib, "configure rename app shop").err
    run(cib, "resource secret shop set passwd Hush2")
    ran = on_cluster(cib, f"configure load replace {before}")
    assert (ran.failed, "the secret passwd differs from that of shop" in ran.err) == (False, True)
