"""Imports, shadow CIBs and saved wizard parameters work without the shell."""

import pytest
from msgspec.structs import replace

from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.configuration.change.operation import make_change
from manage.configuration.editing.shadow_commit import plan_replacement
from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers import apply, procedure
from manage.importers.proposal import NodeFile, Requirement, Source
from manage.wizards.arguments import WizardError
from manage.wizards.definition import load
from manage.wizards.saved_parameters import ParameterStore
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.manage.test_import_keepalived import instance


@pytest.fixture
def copy():
    return WorkingCopy.from_bytes(TWO_NODES.encode())


def test_a_shadow_commit_keeps_a_promotion_score_that_changed_during_the_review(copy, tmp_path):
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    target, agent = FileBackend(str(tmp_path / "cib.xml")), WorkingCopy(copy.base)
    copy.delete(["web"])
    replacement = plan_replacement(copy.cib, target).change
    agent.enter("clone dbs db meta promotable=true")
    agent.enter("node alpha attributes master-db=1001")
    make_change(target, agent)
    make_change(target, replacement)
    assert (b"master-db" in target.read(), b'primitive id="web"' in target.read()) == (True, False)


@pytest.mark.parametrize("is_live", [True, False])
def test_an_import_checks_and_writes_only_on_live_nodes(copy, monkeypatch, is_live):
    text = instance(name="lb", address="192.0.2.20/24").encode()
    sources = [Source(f"{node}.conf", text, node) for node in ("alpha", "beta")]
    prepared = procedure.prepare_import(copy, sources, ["beta"], is_live=False)
    assert [copy.find(ban).get("node") for ban in prepared.bans["lb"]] == ["alpha"]

    proposal = replace(
        prepared.proposal,
        files=(NodeFile("/common", ""),),
        services=(replace(prepared.proposal.services[0], files=(NodeFile("/own", ""),)),),
        requirements=(Requirement("alpha", "", "no eth0"), Requirement("beta", "", "no mail", is_advisory=True)),
    )
    prepared, written = replace(prepared, proposal=proposal, is_live=is_live), {}
    monkeypatch.setattr(apply, "run_tests", lambda node, tests: ({0}, ""))
    monkeypatch.setattr(apply, "put_file", lambda nodes, path, *_: written.update({path: nodes}) or [])
    expected = procedure.NodeReadiness(["on beta: no mail"] * is_live, ["on alpha: no eth0"] * is_live)
    assert procedure.check_nodes(prepared) == expected
    procedure.install_files(prepared, ["alpha", "beta"])
    assert written == ({"/common": ["alpha", "beta"], "/own": ["beta"]} if is_live else {})


@pytest.mark.parametrize("replaces", [True, False])
def test_saved_wizard_parameters(copy, tmp_path, replaces):
    store, wizards = ParameterStore(tmp_path / "templates"), [load("virtual-ip")]
    assert store.names() == []
    store.create("shop", wizards, {"ip": "192.0.2.20"}, replace=False)
    with pytest.raises(Failure, match="exists"):
        store.create("shop", wizards, {}, replace=False)
    with pytest.raises(WizardError):
        store.delete("../shop")
    store.apply("shop", copy, replace=replaces)
    assert copy.root.xpath("//primitive[@id='virtual-ip']//nvpair[@name='ip']/@value") == ["192.0.2.20"]
    assert (copy.find("db") is None, "dc-version" in copy.text) == (replaces, True)
