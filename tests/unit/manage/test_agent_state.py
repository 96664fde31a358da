"""An attribute is protected as an agent's state only if a configured resource owns it."""

import pytest

from tests.unit.crmsh.cluster.test_restored_cluster_state import cib_with
from tests.unit.crmsh.configuration.test_apply import SITE
from tests.unit.crmsh.shell import run

CLONE = "primitive x Stateful\nclone xs x meta promotable=true\n"
OWNERS = {
    "master-x": CLONE,
    "master-x:1": CLONE,
    "master-db": "clone dbs db meta promotable=true\n",
    "x-data-status": CLONE,
    "x_REPL_INFO": CLONE,
    "hana_prd_site": "primitive x ocf:suse:SAPHanaTopology\n",
    "lpa_prd_lpt": "rsc_template hana ocf:suse:SAPHana\nprimitive x @hana\n",
    "db2hadr_a_b_fal": "primitive x ocf:site:db2\n",
    "rmq-node-attr-x": "primitive x ocf:site:rabbitmq-cluster\n",
    "hostName_a": "primitive x ocf:site:azure-events-az\n",
}


@pytest.mark.parametrize("command", ["load replace", "apply"])
@pytest.mark.parametrize("name", OWNERS)
def test_a_file_sets_an_attribute_unless_a_resource_owns_it(tmp_path, name, command):
    cib, file = tmp_path / "cib.xml", tmp_path / "site.crm"
    for owner, expected in (("", "from-file"), (OWNERS[name], "current")):
        cib.write_text(cib_with(f"node n1 attributes {name}=current", resources=SITE))
        file.write_text(f"{SITE}{owner}node n1 attributes {name}=from-file\n")
        assert f'name="{name}" value="{expected}"' in run(cib, f"configure {command} {file}").cib
