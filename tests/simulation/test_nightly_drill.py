"""The nightly drill detects regressions and identifies the configuration change that caused them."""

import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.incidents.last_drill_result import DrillAnswer
from manage.drill.forecast_inputs import Evidence
from manage.drill.forecast_regressions import NightlyDrill, archived_versions, is_worse
from tests.unit.crmd.stack import cib, dummy, running_cluster

NOW = 1_700_000_000
BAN = '<rsc_location id="{0}" rsc="a" node="n2" score="{1}"/>'


@pytest.fixture(scope="module")
def running():
    cluster = running_cluster("n1", "n2", cib=cib(dummy("a"), stonith=True, nodes=("n1", "n2")))
    return cluster.where("a")[0], cluster.controller("n1").document.to_bytes().decode()


def version(running, epoch, *rules):
    """With constraints about the node on which `a` does not run."""
    home, text = running
    constraints = "".join(rules).replace('node="n2"', f'node="{"n2" if home == "n1" else "n1"}"')
    document = Document.from_bytes(text.replace("<constraints/>", f"<constraints>{constraints}</constraints>").encode())
    for name, value in (("epoch", str(epoch)), ("update-user", f"user{epoch}"), ("update-client", "crm")):
        document.root.set(name, value)
    return document


def stored(directory, documents):
    for number, document in enumerate(documents):
        (directory / ("cib.xml" if document is documents[-1] else f"cib-{number}.raw")).write_bytes(
            document.to_disk_bytes()
        )
    return archived_versions(directory)


def night(document, before=None, kept=(), at=NOW):
    return NightlyDrill(document, Evidence(), at).compared(before, "n1", kept)


@pytest.mark.parametrize("guilty", [1, 2, 4])
def test_the_responsible_change_is_identified_among_several(running, tmp_path, guilty):
    rules = [BAN.format(f"rule{n}", "-INFINITY" if n == guilty else "0") for n in range(1, 5)]
    documents = [version(running, 100 + n, *rules[:n]) for n in range(5)]
    first = night(documents[0])
    assert first.alert == ""
    second = night(documents[-1], first, stored(tmp_path, documents), NOW + 1)
    assert second.about == running[0]
    assert second.alert.startswith(f"the loss of {running[0]} would leave a down")
    assert f"cause: version 0.{100 + guilty} of " in second.alert
    assert f" by user{100 + guilty} with crm" in second.alert
    assert second.alert.endswith(f"(new: rule{guilty})")

    third = night(documents[-1], second, at=NOW + 2)
    assert (third.alert, third.answers[0].worse_at, third.answers[0].cause) == ("", NOW + 1, second.answers[0].cause)
    assert not any(each.cause for each in night(documents[0], third).answers)


def test_a_regression_beyond_the_limit_says_that_its_cause_was_not_determined(running, monkeypatch):
    monkeypatch.setattr("manage.drill.forecast_regressions.TRACED_MAX", 0)
    second = night(version(running, 101, BAN.format("ban", "-INFINITY")), night(version(running, 100)))
    assert second.answers[0].cause.startswith("not determined")


def test_an_unrelated_change_is_not_blamed(running, tmp_path):
    documents = [version(running, 100), version(running, 101, BAN.format("harmless", "0"))]
    first, other = night(documents[0]), "n2" if running[0] == "n1" else "n1"
    state = documents[1].root.find(f"status/node_state[@uname='{other}']")
    state.attrib.update({"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"})
    alert = night(documents[1], first, stored(tmp_path, documents)).alert
    assert f"cause: not a configuration change; offline since the last drill: {other}" in alert


def test_no_change_is_blamed_if_intermediate_versions_are_missing(running, tmp_path):
    first, now = night(version(running, 100)), version(running, 300, BAN.format("ban", "-INFINITY"))
    for kept in ((), stored(tmp_path, [now])):
        assert night(now, first, kept).alert.endswith(
            "changed since version 0.100, but the intermediate versions are not available"
        )


def test_the_first_drill_reports_existing_problems(running):
    alert = night(version(running, 100, BAN.format("ban", "-INFINITY"))).alert
    assert "would leave a down" in alert
    assert "cause" not in alert


WELL = DrillAnswer("node", ("n1",), "well", away_ms=20_000)
RISK, WRONG = replace(WELL, level="risk"), replace(WELL, level="wrong", down=("a",), away_ms=0)


@pytest.mark.parametrize(
    ("before", "now", "worse"),
    [
        (WELL, RISK, True),
        (RISK, WELL, False),
        (RISK, replace(RISK, remarks=1), True),
        (WRONG, WRONG, False),
        (WRONG, replace(WRONG, down=("b",)), True),
        (WELL, replace(WELL, away_ms=49_000), False),
        (WELL, replace(WELL, away_ms=50_000), True),
        (replace(WELL, away_ms=0), replace(WELL, away_ms=50_000), False),
        (replace(WRONG, kind="link"), replace(WRONG, kind="link", down=("a", "b")), False),
        (replace(RISK, kind="link"), replace(WRONG, kind="link"), True),
        (None, RISK, False),
        (None, replace(WRONG, kind="pair"), False),
        (WRONG, replace(WRONG, kind="pair", down=("a", "b")), False),
        (WELL, replace(WRONG, kind="pair"), True),
    ],
)
def test_which_differences_count_as_regressions(before, now, worse):
    assert is_worse(now, before) is worse
