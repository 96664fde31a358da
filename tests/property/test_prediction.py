"""The predictor's shortcuts give the same results as the long way, on generated clusters and changes."""

from __future__ import annotations

from random import Random

from lxml import etree

from cib.errors import CibError
from cib.tree.xml import Element, clone
from manage.drill.change_forecast import new_risks
from manage.drill.failover_inputs import can_affect_failover
from manage.drill.forecast_inputs import Evidence
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.command_outcomes.service_states import ServiceStates
from manage.state.simulation.cluster_plan import ClusterPlan
from pengine.scheduler import schedule
from tests.property.pengine.edits import Editor
from tests.property.pengine.test_incremental import NOW
from tests.property.pengine.test_settled_resources import calm, cluster
from tests.seeds import BULK, try_seeds

CLUSTERS = 2000 if BULK else 40


def generated(seed: int) -> Element:
    document = cluster(seed)
    if seed % 4:
        calm(document, fencing=seed % 4 == 1)
    return document.root


def edited(cib: Element, chance: Random) -> Element:
    """Return a copy with a random edit, which is mostly of a kind whose node losses may be skipped."""
    root = clone(cib)
    resources = list(root.iter("primitive", "group", "clone"))
    operations = list(root.iter("op"))
    pairs = root.xpath("configuration/resources//instance_attributes/nvpair[@value]")
    match chance.randrange(6):
        case 0 if pairs:
            chance.choice(pairs).set("value", "edited")
        case 1 | 2 if resources:
            values = etree.Element("instance_attributes", id="edited", score="1000")
            name = chance.choice(("fake", "pcmk_host_list", "reconnect_interval"))
            etree.SubElement(values, "nvpair", id="edited-value", name=name, value="10")
            chance.choice(resources).insert(0, values)
        case 3 if operations:
            chance.choice(operations).set("timeout", "77s")
        case _:
            Editor(root, chance, 0).edit_configuration()
    return root


def test_the_simulated_state_matches_the_written_cib() -> None:
    def compare(seed: int) -> int:
        cib = generated(seed)
        effects = PredictedEffects(ClusterPlan(cib, NOW), edited(cib, Random(seed)))
        try:
            simulated = schedule(effects.changed.final_state, NOW)
        except CibError:
            return 0
        written = ClusterPlan(effects.after, NOW)
        assert simulated.placements == schedule(written.state, NOW).placements
        assert effects.states_after.serving == ServiceStates(written.document, NOW).serving
        return bool(effects.changed.steps)

    assert try_seeds(compare, CLUSTERS) > CLUSTERS // 4


def test_a_plan_that_ends_after_restarts_misses_no_step() -> None:
    def compare(seed: int) -> int:
        chance, shortened = Random(seed), 0
        try:
            idle = ClusterPlan(ClusterPlan(generated(seed), NOW).final_cib, NOW)
            for _ in range(3):
                plan = idle.with_configuration(edited(idle.cib, chance))
                if list(plan.decisions())[-1].is_last:
                    assert set(plan.with_configuration(plan.cib, once_idle=True).steps) <= set(plan.steps)
                    shortened += 1
        except CibError:
            pass
        return shortened

    assert try_seeds(compare, CLUSTERS) > 0


def test_skipping_node_losses_hides_no_risk() -> None:
    def compare(seed: int) -> int:
        chance, skipped = Random(seed), 0
        cib = generated(seed)
        try:
            plan = ClusterPlan(ClusterPlan(cib, NOW).final_cib if seed % 3 else cib, NOW)
            for _ in range(3):
                effects = PredictedEffects(plan, edited(plan.cib, chance))
                if not can_affect_failover(effects):
                    assert new_risks(effects, Evidence()) == []
                    assert effects.states_after.serving == effects.states_before.serving
                    skipped += 1
        except CibError:
            pass
        return skipped

    assert try_seeds(compare, CLUSTERS) > CLUSTERS // 2
