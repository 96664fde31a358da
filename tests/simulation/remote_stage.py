"""Builds small scripted clusters with remote nodes."""

from cib.requests import Request
from crmd.messages import ApplyCib
from lab.simulator.scenario import primitive
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation.test_remote_nodes import MEMBERS, REMOTES, cib, fenced


def location(resource, node, score):
    return f'<rsc_location id="at-{resource}-{node}" rsc="{resource}" node="{node}" score="{score}"/>'


def cluster(*constraints, resources="", members=MEMBERS, fencing=True, edit=lambda text: text):
    """Return a settled cluster in which a is DC, b connects r1, a connects r2, and `db` runs on r1."""
    rules = "".join((location("r1", "b", 50), location("r2", "a", 50), *constraints))
    text = cib(REMOTES, fencing=fencing).replace(
        "</resources><constraints>", f"{resources}</resources><constraints>{rules}"
    )
    for name in set(MEMBERS) - set(members):
        text = text.replace(f'<node id="{name}" uname="{name}"/>', "")
    stage = Stage(*members, cib=edit(text), remotes=REMOTES)
    stage.boot(*members, *REMOTES)
    stage.run(10)
    stage.install(*members)
    stage.run_until(lambda: stage.where("db") == ["r1"])
    stage.settle()
    assert (stage.acting_dc(), stage.remotes["r1"].owner) == ("a", "b")
    return stage


def app_on(host, *, fencing=True):
    """Return a settled cluster in which `app` prefers `host`, but may run anywhere."""
    remotes = ("r1",) if host in MEMBERS else (host,)
    added = f"{primitive('app')}</resources><constraints>{location('app', host, 100)}"
    text = cib(remotes, fencing=fencing).replace("</resources><constraints>", added)
    stage = Stage(*MEMBERS, cib=text, remotes=remotes)
    stage.boot(*MEMBERS, *remotes)
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: stage.where("app") == [host])
    stage.settle()
    return stage


def constrain(stage, *constraints):
    """Add or change constraints in one update, through member a."""
    requests = (Request("modify", section="constraints", xml=each.encode(), allow_create=True) for each in constraints)
    stage.ask("a", ApplyCib(1, tuple(requests)))


def remote_nodes(stage):
    return stage.controller("a")._dc.coordinator.remotes  # noqa: SLF001


def orders(stage, text):
    return [each for each in stage.told("order") if text in each]


def assert_undisturbed(stage):
    assert (stage.where("db"), stage.started("db"), "r1" in fenced(stage)) == (["r1"], 1, False)
