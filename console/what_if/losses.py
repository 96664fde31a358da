"""Every loss at once, as `crm cluster drill` tells it, with what the nightly one has found worse."""

from __future__ import annotations

import os

from msgspec import Struct

from cib.document import Document
from crmd.incidents.last_drill import Drilled
from manage.drill import text
from manage.drill.evidence import Evidence, with_readings
from manage.drill.forecast import Forecaster, Loss, some
from manage.drill.worsening import key_of
from manage.status.finding import RISK, WELL, WRONG

NICENESS = 10


class LossRow(Struct, frozen=True):
    """One loss."""

    title: str
    loss: Loss
    reasons: tuple[str, ...]
    """Why it is not well."""
    worse_at: int = 0
    """The nightly drill that found it worse than the one before; 0: none did."""
    cause: str = ""
    """The change that made it so."""


class Losses(Struct, frozen=True):
    """The worst first."""

    level: str
    sentence: str
    """Of the single losses."""
    state: str
    """The version of the CIB that it is of."""
    at: int
    rows: tuple[LossRow, ...]
    notes: tuple[str, ...]
    nightly_at: int
    """When the last nightly drill was; 0: none is known."""


def losses(document: Document, evidence: Evidence, now: int, nightly: Drilled | None) -> Losses:
    """For a process of its own, which gives way to others from now on. Raises Failure."""
    os.nice(NICENESS)
    if evidence.messaging is not None:
        evidence = with_readings(evidence, document)
    forecast = Forecaster(document, evidence, now).forecast()
    earlier = {key_of(each): each for each in nightly.answers} if nightly is not None else {}
    rows = []
    for loss in forecast.losses:
        was = earlier.get(key_of(loss))
        worse = (was.worse_at, was.cause) if was is not None and was.level == loss.level else (0, "")
        rows.append(LossRow(loss.title, loss, tuple(text.reasons(loss)), *worse))
    level, sentence = _verdict([each for each in forecast.losses if each.kind != "pair"])
    notes = tuple(text.footnotes(forecast))
    return Losses(level, sentence, forecast.state, now, tuple(rows), notes, nightly.at if nightly is not None else 0)


def _verdict(single: list[Loss]) -> tuple[str, str]:
    if wrong := [each.title for each in single if each.level == WRONG]:
        return WRONG, f"Not every service would survive the loss of {some(wrong)}"
    if risks := [each.title for each in single if each.level == RISK]:
        return RISK, f"Every service should survive each single loss, with a risk at {some(risks)}"
    return (WELL, "Every service would survive each single loss") if single else (RISK, "No node is online")
