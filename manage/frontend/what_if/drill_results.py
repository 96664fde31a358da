"""The results of `crm cluster drill` for the console, annotated with regressions from the nightly drill."""

from __future__ import annotations

import os

from msgspec import Struct

from cib.document import Document
from crmd.incidents.last_drill_result import Drilled
from manage.drill import forecast_output
from manage.drill.failover_forecast import Forecaster, Loss
from manage.drill.forecast_inputs import Evidence, with_readings
from manage.drill.forecast_regressions import key_of

NICENESS = 10


class LossRow(Struct, frozen=True):
    """The predicted result of one failure scenario."""

    title: str
    loss: Loss
    reasons: tuple[str, ...]
    """The reasons for a warning or critical result."""
    worse_at: int = 0
    """When the nightly drill found that this result had become worse, or 0."""
    cause: str = ""
    """The change that made the result worse."""


class Losses(Struct, frozen=True):
    """The results of a failure drill, most severe first."""

    level: str
    sentence: str
    """The overall verdict for single failures."""
    state: str
    """The CIB version on which the drill is based."""
    at: int
    rows: tuple[LossRow, ...]
    notes: tuple[str, ...]
    nightly_at: int
    """The time of the last nightly drill, or 0 if unknown."""


def page_rows(found: Losses) -> list[LossRow]:
    """Return the rows of the page's table, in which harmless losses of fence devices share a row."""
    rows = {key_of(each.loss): each for each in found.rows}
    shown = forecast_output.table_rows([each.loss for each in found.rows])
    return [rows.get(key_of(each)) or LossRow(each.title, each, ()) for each in shown]


def losses(document: Document, evidence: Evidence, now: int, nightly: Drilled | None) -> Losses:
    """Simulate each failure scenario of the drill and return the predicted results.

    Call this in a child process, because it permanently lowers the CPU priority. Raises Failure.
    """
    os.nice(NICENESS)
    if evidence.messaging is not None:
        evidence = with_readings(evidence, document)
    forecast = Forecaster(document, evidence, now).forecast()
    earlier = {key_of(each): each for each in nightly.answers} if nightly is not None else {}
    rows = []
    for loss in forecast.losses:
        was = earlier.get(key_of(loss))
        worse = (was.worse_at, was.cause) if was is not None and was.level == loss.level else (0, "")
        rows.append(LossRow(loss.title, loss, tuple(forecast_output.reasons(loss)), *worse))
    level, sentence = forecast_output.verdict(forecast)
    notes = tuple(forecast_output.footnotes(forecast))
    return Losses(level, sentence, forecast.state, now, tuple(rows), notes, nightly.at if nightly is not None else 0)
