"""The predictions of `crm cluster drill` match the behaviour of real controllers."""

import random
from dataclasses import replace

import pytest

from cib.document import Document
from cib.operations import apply_requests
from crmd.incidents.operation_timings import Starts, Timed
from crmd.messages import FencingChecked
from crmd.recorded.fencer_adapter import devices_of
from crmsh.levels.fencing.cluster_fence_test import describe_measurement
from heartbeat.config.corosync_conf import parse
from heartbeat.messages import NO_QUORUM, LinkStatus, Status
from lab.simulator.fence_devices import METADATA
from lab.simulator.scenario import GUEST
from manage.drill import forecast_output
from manage.drill.failover_forecast import Forecast, Forecaster, Loss
from manage.drill.fencing_reset import measurement_of
from manage.drill.forecast_inputs import Evidence, with_fence_agent
from manage.drill.quorum import Votes, corosync_votes
from stonith.messages import DeviceAnswer
from stonith.power_off_times import PowerOffTimes, publish_request
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation.test_remote_nodes import REMOTES, running
from tests.unit.crmd.stack import cib, dummy, group, option, running_cluster

NOW = 1_700_000_000
LONG = pytest.mark.long(seconds=2, watches=("manage/drill",))
TRIO = ("n1", "n2", "n3")


def configuration(seed):
    chance = random.Random(seed)
    nodes = tuple(f"n{number}" for number in range(1, chance.choice((2, 3, 3, 4)) + 1))
    tops, rules = ["a", "b", "c", "g"], []
    for top in tops:
        score = chance.choice(("100", "50", "INFINITY", "-INFINITY"))
        rules.append(f'<rsc_location id="l-{top}" rsc="{top}" node="{chance.choice(nodes)}" score="{score}"/>')
    first, then, one, other = chance.sample(tops, 4)
    score = chance.choice(("INFINITY", "-INFINITY", "70"))
    rules.append(f'<rsc_colocation id="with" rsc="{one}" with-rsc="{other}" score="{score}"/>')
    rules.append(f'<rsc_order id="after" first="{first}" then="{then}"/>')
    resources = *map(dummy, "abc"), group("g", dummy("d"), dummy("e"))
    return nodes, constrained(cib(*resources, stonith=seed % 4 > 0, nodes=nodes), "".join(rules), sticky=seed % 2)


def constrained(document, rules, sticky=0):
    assert "<constraints/>" in document
    pair = f'<nvpair id="sticky" name="resource-stickiness" value="{sticky * 60}"/>'
    defaults = f'<rsc_defaults><meta_attributes id="defaults">{pair}</meta_attributes></rsc_defaults>'
    return document.replace("<constraints/>", f"<constraints>{rules}</constraints>{defaults}")


def document_of(cluster):
    return Document.from_bytes(cluster.controller(cluster.acting_dc()).document.to_bytes())


@pytest.mark.parametrize(
    "seed",
    [1, *(pytest.param(seed, marks=pytest.mark.long(seconds=2, watches=("manage/drill",))) for seed in range(2, 21))],
)
def test_each_single_failure_ends_as_predicted(seed):
    nodes, configured = configuration(seed)
    for lost in nodes:
        cluster = running_cluster(*nodes, cib=configured)
        loss = Forecaster(document_of(cluster), Evidence(), NOW).predict_node_loss(lost)
        primitives = {"a": "a", "b": "b", "c": "c", "g": "e"}
        before = {service: tuple(cluster.where(name)) for service, name in primitives.items()}
        foretold = before | {fate.service: fate.after for fate in loss.fates}
        cluster.crash_and_view(lost)
        cluster.run(10_000)
        cluster.settle()
        happened = {service: tuple(cluster.where(name)) for service, name in primitives.items()}
        served = [service for service in primitives if before[service]]
        assert [happened[each] for each in served] == [foretold[each] for each in served], lost
        assert [node for _, node in cluster.fence_log] == list(loss.fenced)


@pytest.fixture(scope="module")
def pair():
    rules = (
        '<rsc_location id="home" rsc="a" node="n1" score="100"/>'
        '<rsc_location id="never" rsc="b" node="n1" score="-INFINITY"/>'
    )
    configured = constrained(cib(dummy("a"), dummy("b"), stonith=True, nodes=("n1", "n2")), rules)
    return document_of(running_cluster("n1", "n2", cib=configured))


def test_the_worst_scenario_is_listed_first_with_advice(pair):
    worst, untried, device = Forecaster(pair.copy(), Evidence(), NOW).forecast().losses
    assert (worst.title, worst.level, worst.down) == ("n2", "wrong", ["b"])
    assert [each.command for each in worst.remedies] == ["crm configure delete never"]
    assert forecast_output.cells(untried, NOW)[:5] == ("n1", "warning", "a to n2", "about 0 s", "NEVER")
    assert (device.title, device.level) == ("device fence", "risk")


def test_every_lost_service_is_explained_and_only_the_text_is_abbreviated():
    rules = "".join(f'<rsc_location id="no-{name}" rsc="{name}" node="n1" score="-INFINITY"/>' for name in "abcdefg")
    configured = constrained(cib(*map(dummy, "abcdefg"), stonith=True, nodes=("n1", "n2")), rules)
    document = document_of(running_cluster("n1", "n2", cib=configured))
    loss = Forecaster(document, Evidence(), NOW).predict_node_loss("n2")
    assert [f"no-{each.service}" in each.why for each in loss.fates] == [True] * 7
    assert len(loss.remedies) == 7
    assert forecast_output.reasons(loss, abbreviate=True)[-1].startswith("2 more services stay down")


def test_harmless_device_losses_share_a_row_of_the_text():
    tested = [Loss("device", (f"bmc{n}",), "well", device="answered", device_at=NOW - 3600 * n) for n in (1, 2, 3)]
    others = Loss("device", ("pdu",), "risk", device="answered"), Loss("device", ("new",), "well", device="not asked")
    rows = list(forecast_output.table(Forecast("0.1.0", NOW, (*others, *tested), 0, ())))[3:-2]
    assert [each.split("  ")[0] for each in rows] == ["device pdu", "device new", "any of 3 devices"]
    assert rows[-1].endswith("answered 3 h ago")


def test_downtime_is_estimated_from_earlier_starts(pair):
    seen = Evidence(starts=(Starts(1, [Timed("a", "n2", "start", NOW - 7200, 3000)]),), deadtime_ms=2000)
    loss = Forecaster(pair.copy(), seen, NOW).predict_node_loss("n1")
    assert forecast_output.cells(loss, NOW)[1:5] == ("OK", "a to n2", "about 5 s", "2 h ago, in 3 s")


def measured(document, target, took_ms):
    """Return a copy of a CIB with a measured power-off time."""
    (device,) = devices_of(document, concurrent=True).devices
    copy = document.copy()
    apply_requests(copy, [publish_request(target, PowerOffTimes().with_measurement(device, took_ms, 0))])
    return copy


def test_a_hang_takes_longer_than_a_power_loss_by_the_wait_for_the_lease(pair):
    metadata = METADATA["fence_sim"].replace('default="20"', 'default="60"').encode()
    seen = with_fence_agent(Evidence(deadtime_ms=12_000), "fence_sim", metadata)

    def predicted(document):
        forecaster = Forecaster(document, seen, NOW)
        return forecaster.predict_node_loss("n1").fates[0].away_ms, forecaster.forecast().left_out[-1].split("add ")[1]

    assert predicted(pair.copy()) == (pytest.approx(1700, abs=50), "84 s for n1 and 10 s for n2")
    assert predicted(measured(pair, "n2", 1000)) == (pytest.approx(1700, abs=50), "26 s for n1 and 11 s for n2")


@pytest.mark.parametrize(("arbiter", "condition"), [("", ""), ("third", " and third is unavailable")])
def test_a_reset_reports_the_measurement_and_its_effect_on_the_peer(pair, arbiter, condition):
    seen = Evidence(deadtime_ms=12_000, acknowledgement_age_ms=500, arbiter=arbiter)
    document = measured(pair, "n2", 1000)
    assert measurement_of(document, seen, "n1") is None
    assert list(describe_measurement("n2", measurement_of(document, seen, "n2"))) == [
        "measured: fence switches n2 off within 1.0 s",
        f"if n1 hangs while it is the active node{condition}, n2 fences it after about 28 s "
        "(46 s without a measurement)",
        "to measure the fence device of n1 too, run on n2: crm cluster fence-test --reset n1",
    ]


def test_services_stay_down_if_their_node_has_no_fence_device(pair):
    document = pair.copy()
    device = document.root.find(".//primitive[@id='fence']")
    for each in device.findall("instance_attributes"):
        device.remove(each)
    values = device.makeelement("instance_attributes", id="only")
    values.append(device.makeelement("nvpair", id="only-n2", name="pcmk_host_list", value="n2"))
    device.append(values)
    loss = Forecaster(Document.from_bytes(document.to_bytes()), Evidence(), NOW).predict_node_loss("n1")
    assert (loss.down, loss.device) == (["a"], "none")
    assert loss.mends == ("Configure a fencing device for n1: run 'crm cluster fence-setup'",)


@pytest.mark.parametrize(("second", "level"), [(("n2",), "well"), ((), "risk")])
def test_a_link_failure_is_harmless_if_another_link_works(pair, second, level):
    links = LinkStatus("bcast eth0", ("n2",)), LinkStatus("bcast eth1", second)
    seen = Evidence(messaging=Status("n1", 1, 1, "", None, NO_QUORUM, links, ()), arbiter="third")
    levels = {each.title: each.level for each in Forecaster(pair.copy(), seen, NOW).forecast().losses}
    assert (levels["link eth0"], levels["link eth1"], levels["arbiter third"]) == (level, "well", "well")


def forecast_of(document, **evidence):
    """By their titles. Whatever is not well has to say why, and what mends it."""
    losses = Forecaster(document.copy(), Evidence(**evidence), NOW).forecast().losses
    assert [
        each.title for each in losses if each.level != "well" and not (each.mends and forecast_output.reasons(each))
    ] == []
    return {each.title: each for each in losses}


def staged(*resources, nodes=TRIO, rules="", options="", stonith=True, of_node=lambda _: ""):
    configured = constrained(cib(*resources, stonith=stonith, nodes=nodes, options=options), rules)
    for name in nodes:
        configured = configured.replace(f'uname="{name}"/>', f'uname="{name}">{of_node(name)}</node>')
    stage = Stage(*nodes, cib=configured)
    stage.invariants.resources.scenario = replace(stage.scenario, fencing=False)  # its promise knows no clones
    stage.boot(*nodes)
    stage.run(20)
    stage.install(*nodes)
    stage.settle()
    return stage


def values(tag, owner, **pairs):
    inside = "".join(f'<nvpair id="{owner}-{name}" name="{name}" value="{value}"/>' for name, value in pairs.items())
    return f'<{tag} id="{owner}-{tag}">{inside}</{tag}>'


def prefers(resource, node, score="100"):
    return f'<rsc_location id="{resource}-{node}" rsc="{resource}" node="{node}" score="{score}"/>'


def hearing(*links, **more):
    return Status("n1", 1, 1, "", None, NO_QUORUM, tuple(LinkStatus(*each) for each in links), (), **more)


@pytest.mark.long(seconds=5, watches=("manage/drill",))
@pytest.mark.parametrize("fencing", [True, False])
@pytest.mark.parametrize("remotes", [REMOTES, (GUEST,)])
def test_failures_with_remote_nodes_end_as_predicted(remotes, fencing):
    pairs = [("a", "r1"), ("r1", "r2")] if "r1" in remotes else []
    for lost in [*((name,) for name in ("a", "b", "c", *remotes) if name != GUEST), *pairs]:
        stage = running(remotes, fencing=fencing)
        loss = forecast_of(document_of(stage), deadtime_ms=1000)[" + ".join(lost)]
        fate, began, starts = next((each for each in loss.fates if each.service == "db"), None), stage.now, 1
        for name in lost:
            (stage.power_cut if name in remotes else stage.crash_and_view)(name)
        if fate is not None and fate.after:
            starts += 1
            stage.run_until(lambda stage=stage: stage.started("db") == 2, 200_000)
            assert lost[1:] or fate.away_ms / 2 <= stage.now - began <= fate.away_ms * 2, lost
        stage.run(50_000)
        assert (tuple(stage.where("db")), stage.started("db")) == (fate.after if fate else remotes[:1], starts), lost
        assert {name for _, name in stage.fence_log} == set(loss.fenced), lost


@pytest.mark.parametrize(
    ("strategy", "level", "reason"),
    [
        ("default", "risk", "n2 would have too little memory: 6 required, 4 available"),
        ("balanced", "wrong", "capacity"),
    ],
)
def test_insufficient_capacity_is_reported_with_any_placement_strategy(strategy, level, reason):
    resources = (dummy(name, meta=values("utilization", name, memory=3)) for name in "ab")
    stage = staged(
        *resources, nodes=TRIO[:2], rules=prefers("a", "n1") + prefers("b", "n2"),
        options=option("placement-strategy", strategy), of_node=lambda name: values("utilization", name, memory=4),
    )  # fmt: skip
    loss = forecast_of(document_of(stage))["n1"]
    assert (loss.level, reason in forecast_output.reasons(loss)[0], "n2" in loss.mends[0]) == (level, True, True)


@pytest.mark.parametrize(
    ("score", "data", "then", "replica"),
    [
        ("100", "STREAMING|SYNC", "db to n2", "in sync"),
        ("100", "STREAMING|ASYNC", "db to n2", "NOT in sync"),
        ("-INFINITY", "DISCONNECT", "db down", ""),
    ],
)
def test_a_replica_is_assessed_from_its_agents_attributes(score, data, then, replica):
    noted = {"n1": {"master-pg": "1000"}, "n2": {"master-pg": score}}
    stage = staged(
        f'<clone id="db">{values("meta_attributes", "db", promotable="true")}{dummy("pg")}</clone>', nodes=TRIO[:2],
        of_node=lambda name: values("instance_attributes", name, **noted[name], **{"pg-data-status": "S"}),
    )  # fmt: skip
    document = document_of(stage)
    document.root.find(".//nvpair[@id='n2-pg-data-status']").set("value", data)
    losses = forecast_of(Document.from_bytes(document.to_bytes()))
    cells = forecast_output.cells(losses["n1"], NOW)
    assert (cells[2], cells[5], forecast_output.describe_outcome(losses["n2"])) == (then, replica, "nothing moves")
    assert ("catch up" in losses["n1"].mends[0]) == (replica != "in sync")
    assert replica or forecast_output.reasons(losses["n1"]) == [
        "db: no remaining instance has a positive promotion score (n2: DISCONNECT)"
    ]


def test_a_clone_stays_available_and_its_new_instance_is_reported():
    stage = staged(f'<clone id="c">{values("meta_attributes", "c", **{"clone-max": 2})}{dummy("a")}</clone>')
    lost, other = stage.where("a")
    loss = forecast_of(document_of(stage))[lost]
    assert (loss.level, loss.fates) == ("well", ())
    assert [(each.service, set(each.after)) for each in loss.going_on] == [("c", set(TRIO) - {lost})]
    assert other in forecast_output.describe_outcome(loss)


def test_a_dependent_of_an_unplaceable_service_names_that_service():
    rules = prefers("a", "n2", "-INFINITY") + '<rsc_order id="after" first="a" then="b"/>'
    loss = forecast_of(document_of(staged(dummy("a"), dummy("b"), nodes=TRIO[:2], rules=rules)))["n1"]
    assert loss.down == ["a", "b"]
    assert "of a" in loss.fates[1].why


@pytest.mark.parametrize(("limit", "away_ms"), [("", 1000), ("node-action-limit", 3000), ("batch-limit", 3000)])
def test_downtime_estimates_respect_concurrency_limits(limit, away_ms):
    rules = "".join(prefers(name, "n1") for name in "abc")
    stage = staged(*map(dummy, "abc"), nodes=TRIO[:2], rules=rules, options=limit and option(limit, "1"))
    starts = (Starts(1, [Timed(name, "n2", "start", NOW, 1000) for name in "abc"]),)
    assert forecast_of(document_of(stage), starts=starts)["n1"].fates[0].away_ms == pytest.approx(away_ms, abs=50)


def test_a_device_that_failed_its_test_is_a_risk(pair):
    answers = DeviceAnswer("fence", "", False, "no route", 5), DeviceAnswer("fence", "n1", False, "no route", 5)
    losses = forecast_of(pair, checks=(FencingChecked(1, "n2", answers, NOW),))
    for loss in (losses["n1"], losses["device fence"]):
        assert (loss.level, loss.device, "Repair the fencing device" in loss.mends[0]) == ("risk", "failed", True)


@LONG
@pytest.mark.parametrize(
    ("policy", "stonith", "second", "level", "then", "reason"),
    [
        ("stop", True, (), "wrong", "a down", "no partition would have quorum"),
        ("freeze", True, (), "risk", "unpredictable", "no partition would have quorum"),
        ("ignore", True, (), "wrong", "unpredictable", "would fence each other"),
        ("ignore", False, (), "wrong", "unpredictable", "in both partitions"),
        ("stop", True, ("n2",), "risk", "a to n", "n3 cannot be reached on any other link"),
        ("freeze", False, ("n2",), "wrong", "a to n", "in both partitions"),
    ],
)
def test_network_partition_of_three_nodes(policy, stonith, second, level, then, reason):
    stage = staged(dummy("a"), rules=prefers("a", "n3"), options=option("no-quorum-policy", policy), stonith=stonith)
    links = hearing(("ucast eth0", ("n2",)), ("ucast6 eth0", ("n3",)), ("bcast eth1", second))
    loss = forecast_of(document_of(stage), messaging=links)["link eth0"]
    assert (loss.level, forecast_output.describe_outcome(loss)[: len(then)], reason in " ".join(loss.remarks)) == (
        level,
        then,
        True,
    )
    assert "cannot be reached on eth1" in loss.mends[0]


@LONG
def test_without_quorum_a_service_keeps_running_if_its_stop_depends_on_another_partition():
    rules = prefers("a", "n2") + prefers("b", "n3") + '<rsc_order id="after" first="a" then="b"/>'
    document = document_of(staged(dummy("a"), dummy("b"), rules=rules))
    assert forecast_of(document, messaging=hearing(("bcast eth0", ("n2", "n3"))))["link eth0"].down == ["b"]


@pytest.mark.parametrize(("arbiter", "level"), [("", "wrong"), ("third", "risk")])
def test_a_partition_of_two_nodes_without_fencing_needs_an_arbiter(arbiter, level):
    document = document_of(staged(dummy("a"), nodes=TRIO[:2], stonith=False))
    losses = forecast_of(document, messaging=hearing(("bcast eth0", ("n2",)), ("ping gw", ())), arbiter=arbiter)
    assert losses["link eth0"].level == level
    assert [each.level for each in losses.values() if each.kind == "arbiter"] == ["risk"] * bool(arbiter)
    assert ("cannot reach any ping node" in " ".join(losses["n2"].remarks)) == (not arbiter)


@pytest.mark.parametrize(
    ("quorum", "survived"),
    [
        ("", []),
        ("two_node: 1", ["n1", "n2"]),
        ("auto_tie_breaker: 1", ["n2"]),
        ("auto_tie_breaker: 1\nauto_tie_breaker_node: highest", ["n1"]),
        ("device {\nmodel: net\n}", ["n1", "n2"]),
    ],
)
def test_votes_follow_corosync_conf(quorum, survived):
    nodes = "".join(f"node {{\nnodeid: {number}\n}}\n" for number in (1, 2))
    votes = corosync_votes(parse(f"quorum {{\n{quorum}\n}}\nnodelist {{\n{nodes}}}\n"), (("n1", 1), ("n2", 2)))
    document, links = document_of(staged(dummy("a"), nodes=TRIO[:2])), hearing(("ring0 10.0.0.1", ("n2",)))
    losses = forecast_of(document, votes=votes, messaging=links, arbiter="qnetd" * bool(votes.device))
    assert [name for name in TRIO[:2] if not losses[name].down] == survived
    assert losses["link ring0"].level == ("risk" if survived else "wrong")
    assert not votes.device or losses["arbiter qnetd"].remarks == (
        "while the quorum device is down, a node failure causes loss of quorum",
    )


def test_an_unresponsive_arbiter_is_assumed_to_be_down(pair):
    known = {"messaging": hearing(("ring0 10.0.0.1", ("n2",))), "arbiter": "third", "is_arbiter_silent": True}
    own, on_corosync = forecast_of(pair, **known), forecast_of(pair, votes=Votes(two_node=False, device=1), **known)
    assert (own["arbiter third"].level, own["n1"].down) == ("risk", [])
    assert own["link ring0"].remarks == ("the cluster would be partitioned, and one node would fence the other",)
    assert (on_corosync["n1"].down, on_corosync["n1"].mends) == (
        ["a", "b"],
        ("Check that the arbiter third is running and reachable",),
    )


def test_the_quorum_devices_choice_among_three_nodes_is_unpredictable():
    document, links = document_of(staged(dummy("a"))), hearing(("ring0 10.0.0.1", ("n2", "n3")))
    loss = forecast_of(document, messaging=links, arbiter="third", votes=Votes(two_node=False, device=2))["link ring0"]
    assert (forecast_output.describe_outcome(loss), loss.fenced) == ("unpredictable", ())


@pytest.mark.parametrize(("answers", "level"), [(True, "well"), (False, "risk")])
def test_a_failed_device_is_not_a_fallback_for_another_device(pair, answers, level):
    document = pair.copy()
    device = document.root.find(".//primitive[@id='fence']")
    device.addnext(device.makeelement("primitive", {**device.attrib, "id": "spare"}))
    checks = (FencingChecked(1, "n2", (DeviceAnswer("spare", "", answers, "", 5),), NOW),)
    assert forecast_of(Document.from_bytes(document.to_bytes()), checks=checks)["device fence"].level == level
