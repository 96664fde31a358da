"""A guest node cannot be fenced while the cluster may not stop its virtual machine."""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib, CleanupResource
from lab.simulator.scenario import GUEST, LAUNCHER
from tests.simulation.remote_stage import orders
from tests.simulation.test_migration_without_fencing import heal, isolate_target
from tests.simulation.test_remote_nodes import running

pytestmark = pytest.mark.simulation

META = '<meta_attributes id="vm-meta"><nvpair id="setting" name="{}" value="{}"/></meta_attributes>'
HOST = (
    '<node id="c"><instance_attributes id="c-ia"><nvpair id="setting" name="maintenance" value="{}"/>'
    "</instance_attributes></node>"
)
ON_FAIL = '<op id="vm-monitor" on-fail="{}"/>'
SETTINGS = {
    "is-managed": (META.format("is-managed", "false"), META.format("is-managed", "true")),
    "maintenance": (META.format("maintenance", "true"), META.format("maintenance", "false")),
    "host-maintenance": (HOST.format("true"), HOST.format("false")),
    "on-fail": (ON_FAIL.format("block"), ON_FAIL.format("restart")),
}
"""The changes that take the virtual machine out of the cluster's control, and that return it."""


def guest_on_c(**options):
    stage = running((GUEST, "r2"), **options)
    stage.clients.prefer(LAUNCHER, "c")
    stage.run(8000)
    assert (stage.where(LAUNCHER), stage.where("db")) == (["c"], [GUEST])
    return stage


def change(stage, xml):
    stage.ask("a", ApplyCib(1, (Request("modify", section="configuration", xml=xml.encode()),)))
    stage.run(1000)


@pytest.mark.parametrize("fencing", [True, False])
@pytest.mark.parametrize("is_reachable", [True, False])
@pytest.mark.parametrize("setting", SETTINGS)
def test_resources_stay_in_a_failed_guest_until_it_is_managed_again(setting, is_reachable, fencing):
    stage = guest_on_c(fencing=fencing)
    unmanage, manage = SETTINGS[setting]
    change(stage, unmanage)

    stage.results["c", LAUNCHER, "monitor"] = (1, 50)
    stage.run(3000)
    if not is_reachable:
        stage.cut_links(GUEST)
    stage.run(10_000)
    assert (stage.where(LAUNCHER), stage.where("db"), stage.told("guest.down")) == (["c"], [GUEST], [])

    stage.results.clear()
    stage.network.heal()
    change(stage, manage)
    stage.clients.prefer("db", "r2")
    stage.run(15_000)
    assert (stage.where("db"), stage.violations) == (["r2"], [])


@pytest.mark.parametrize("setting", ["host-maintenance", "on-fail"])
def test_resources_are_recovered_when_the_host_of_an_unmanaged_guest_is_fenced(setting):
    stage = guest_on_c()
    change(stage, SETTINGS[setting][0])
    stage.results["c", LAUNCHER, "monitor"] = (1, 50)
    stage.run(3000)

    stage.crash_and_view("c")
    stage.run(15_000)

    assert (len(stage.where("db")), stage.violations) == (1, [])


@pytest.mark.parametrize("refresh", [False, True])
def test_resources_stay_in_a_guest_that_migrated_to_an_isolated_member(refresh):
    stage = guest_on_c(fencing=False, live=True)
    before = len(orders(stage, "vm_migrate_to"))
    stage.tempo.agents["migrate_to"] = (3000, 3000)
    stage.clients.prefer(LAUNCHER, "b")
    stage.run_until(lambda: len(orders(stage, "vm_migrate_to")) > before)
    stage.run(100)
    isolate_target(stage)
    stage.run(8000)
    if refresh:
        stage.ask("a", CleanupResource(1, LAUNCHER, refresh=True))
    stage.run(5000)
    assert (stage.where(LAUNCHER), stage.where("db")) == (["b"], [GUEST])

    stage.run(60_000)
    heal(stage)
    assert (len(stage.where("db")), stage.violations) == (1, [])
