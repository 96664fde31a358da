"""`configure set` changes the container settings of a bundle."""

from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


def test_the_image_of_a_bundle_can_be_set(tmp_path):
    cib = tmp_path / "cib.xml"
    bundle = '<bundle id="caches"><podman image="localhost/redis:7" replicas="2"/></bundle>'
    cib.write_text(TWO_NODES.replace("</resources>", f"{bundle}</resources>"))

    assert "did you mean 'image'" in run(cib, "configure set caches.imag localhost/redis:8").err
    run(cib, "configure set caches.image localhost/redis:8")

    assert 'image="localhost/redis:8"' in cib.read_text()
