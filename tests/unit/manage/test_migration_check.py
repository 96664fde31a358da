"""`verify` warns about live migration without fencing."""

import pytest
from lxml import etree

from manage.configuration.checks.verify import verify_cib
from tests.transcripts.pengine.clusters import build

VM = "primitive vm ocf:heartbeat:Dummy"


@pytest.mark.parametrize(
    ("fencing", "resources", "count"),
    [
        ("false", f"{VM} meta allow-migrate=true", 1),
        ("false", f"{VM}\ngroup guests vm meta allow-migrate=yes", 1),
        ("false", f"{VM}\ndefaults rsc allow-migrate=true", 1),
        ("false", f"{VM} meta allow-migrate=false", 0),
        ("false", "primitive r1 ocf:pacemaker:remote meta allow-migrate=true", 0),
        ("true", f"{VM} meta allow-migrate=true", 0),
    ],
)
def test_live_migration_without_fencing_is_reported(fencing, resources, count):
    root, _ = build(f"option stonith-enabled={fencing}\nnode n1\n{resources}")
    reports = verify_cib(etree.tostring(root))
    assert [each.severity for each in reports if each.code == "fencing.migration"] == ["warning"] * count
