"""A primitive never runs twice when it enters or leaves a bundle or a globally unique clone."""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib
from lab.simulator.scenario import primitive
from tests.simulation.test_bundle_primary import ADDRESSES, FENCING, Site

pytestmark = [pytest.mark.simulation, pytest.mark.slow]


def clone(unique):
    return (
        '<clone id="top"><meta_attributes id="meta"><nvpair id="max" name="clone-max" value="1"/>'
        f'<nvpair id="unique" name="globally-unique" value="{unique}"/></meta_attributes>{primitive("db")}</clone>'
    )


def bundle(per_host):
    runtime = f'<podman image="db" replicas="1" replicas-per-host="{per_host}"/>'
    return f'<bundle id="top">{runtime}{ADDRESSES}{primitive("db")}</bundle>'


# The configuration for each name under which the primitive runs.
PARENTS = {"db": clone("false"), "db:0": clone("true"), "db@top-0": bundle(1), "db:0@top-0": bundle(2)}


def prefer(node):
    return f'<rsc_location id="place" rsc="top" node="{node}" score="INFINITY"/>'


@pytest.mark.parametrize("stop_fails", [False, True])
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("db", "db:0"),
        ("db:0", "db"),
        ("db:0", "db@top-0"),
        ("db@top-0", "db"),
        ("db@top-0", "db:0"),
        ("db:0@top-0", "db"),
        ("db:0@top-0", "db@top-0"),
    ],
)
def test_the_new_instance_starts_only_after_the_old_one_has_stopped(old, new, stop_fails):
    site = Site(PARENTS[old], prefer("b"), fencing=not stop_fails)
    site.results.update({("b", name, "stop"): (1 if stop_fails else -1, 1000) for name in site.active()})
    sections = {"resources": FENCING + PARENTS[new], "constraints": prefer("c")}
    requests = (Request("replace", section=tag, xml=f"<{tag}>{xml}</{tag}>".encode()) for tag, xml in sections.items())

    site.ask("a", ApplyCib(1, tuple(requests)))
    site.always(lambda: not (site.where(old) and site.where(new)), 6000)

    assert (site.where(old), site.where(new)) == ((["b"], []) if stop_fails else ([], ["c"]))
    assert site.fence_log == []
    if not stop_fails and "@" not in new:
        histories = site.controller("a").document.root.xpath("//node_state[not(@remote_node)]//lrm_resource/@id")
        assert set(histories) == {"fence", new}
