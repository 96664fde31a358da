"""`verify` warns about bundle layouts that can promote an empty replica."""

import pytest

from cib.checks import check
from cib.document import Document

STORAGE = '<storage><storage-mapping id="data" source-dir="/srv" target-dir="/data"/></storage>'
PER_REPLICA = STORAGE.replace("source-dir", "source-dir-root")
SECOND = '<storage-mapping id="other" source-dir-root="/own" target-dir="{}"/></storage>'
BAN = '<rsc_location id="ban" rsc="b" node="n3" score="-INFINITY"/>'
TWO, THREE = (f'replicas="{count}" promoted-max="1"' for count in (2, 3))


@pytest.mark.parametrize(
    ("runtime", "storage", "constraints", "expected"),
    [
        (THREE, STORAGE, "", ""),
        (TWO, STORAGE, "", "room for more"),
        (TWO, PER_REPLICA, "", "room for more"),
        (THREE, PER_REPLICA, "", "can swap hosts"),
        (THREE, STORAGE.replace("</storage>", SECOND.format("/var/lib/db")), "", "can swap hosts"),
        (THREE, STORAGE.replace("</storage>", SECOND.format("/var/log/db")), "", ""),
        (TWO, STORAGE, BAN, ""),
        (TWO, STORAGE, BAN.replace('"ban"', '"cli-ban-b-on-n3"'), "room for more"),
        (TWO, STORAGE, BAN.replace("/>", ' role="Promoted"/>'), "room for more"),
        (f'{THREE} replicas-per-host="2"', STORAGE, "", "room for more"),
        ('promoted-max="3"', STORAGE, "", ""),
        ('replicas="2"', "", "", ""),
        (THREE, "", "", "no writable storage-mapping"),
        (THREE, STORAGE.replace("/>", ' options="z,ro"/>'), "", "no writable storage-mapping"),
        (f'{THREE} options="--volume=data:/data"', "", "", ""),
    ],
)
def test_layouts(runtime, storage, constraints, expected):
    nodes = "".join(f'<node id="{number}" uname="n{number}"/>' for number in (1, 2, 3))
    cib = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
    <nodes>{nodes}</nodes><resources><bundle id="b"><podman image="db" {runtime}/>{storage}
    <primitive id="db" class="ocf" provider="heartbeat" type="redis"/></bundle></resources>
    <constraints>{constraints}</constraints></configuration><status/></cib>"""

    warnings = [each.text for each in check(Document.from_bytes(cib.encode())) if each.code.startswith("bundle.")]

    assert [expected in text for text in warnings] == ([True] if expected else [])
