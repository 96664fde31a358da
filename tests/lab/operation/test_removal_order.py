"""Every command that removes running resources stops them in dependency order first."""

import pytest

from tests.lab.conftest import ClusterMaker
from tests.lab.operation.test_apply import Deployment

WATCHES = ("manage/configuration/change/", "crmsh/tools/cibadmin.py", "crmsh/tools/crm_shadow.py")
SHADOW = "CIB_shadow=next"
REMOVALS = {
    "delete": "crm configure delete --force storage server",
    "load": "crm -F configure load push site.crm",
    "apply": "crm -F configure apply site.crm",
    "shadow": "printf '%s\\n' 'cib new next' 'configure delete --force storage server' 'cib commit next' | crm",
    "crm_shadow": f"crm_shadow --batch --force --create next; {SHADOW} crm configure delete --force storage server; "
    "crm_shadow --force --commit next",
    "cibadmin": "cibadmin --query >cib.xml; CIB_file=cib.xml crm configure delete --force storage server; "
    "cibadmin --replace --scope configuration --xml-file cib.xml",
    "the patch of pcs": "cibadmin --query >old.xml; cp old.xml new.xml; "
    "CIB_file=new.xml crm configure delete --force storage server; "
    "crm_diff --no-version --original old.xml --new new.xml | cibadmin --patch --xml-pipe",
}


@pytest.mark.long(seconds=60, watches=WATCHES)
def test_a_server_stops_before_its_storage_on_another_node(make_cluster: ClusterMaker) -> None:
    site = Deployment(make_cluster().lab)
    (site.lab.directory / "action-seconds").write_text("0.5\n")
    stack = site.logged("storage", "server") + (
        "order storage-first Mandatory: storage server\n"
        "location storage-home storage inf: node1\nlocation server-home server inf: node2\n"
    )
    for name, command in REMOVALS.items():
        assert site.apply(site.text + stack, "--wait")["result"] == "changed"
        known = len(site.events())
        site.node.run(["sh", "-ec", f"cd {site.lab.directory}; export CIB_shadow_dir=$PWD; {command}"])
        stops = ["server stop-begin", "server stop-end", "storage stop-begin", "storage stop-end"]
        assert [each for each in site.events()[known:] if "stop" in each] == stops, name
        assert site.apply(site.text)["result"] == "unchanged", name
