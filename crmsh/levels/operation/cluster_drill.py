"""`crm cluster drill`: predict the effect of each possible failure, or dispatch to a random or live drill."""

from __future__ import annotations

import os
import shlex
import time
from typing import TYPE_CHECKING

from msgspec.structs import replace

from crmsh.invocation.json_output import json_text
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from ipc import exit_codes
from ipc.lazy_import import on_demand
from ipc.text.control_characters import join_lines
from manage.common.crm_syntax_errors import did_you_mean
from manage.drill import forecast_output
from manage.drill.failover_forecast import Forecaster, abbreviated_list
from manage.drill.forecast_inputs import gather
from manage.health.findings.health_finding import WRONG

if TYPE_CHECKING:
    from crmsh.levels.operation import cluster_drill_live, cluster_drill_random
    from manage.health.failover_readiness import planned
else:
    planned = on_demand("manage.health.failover_readiness.planned")
    cluster_drill_random = on_demand("crmsh.levels.operation.cluster_drill_random")
    cluster_drill_live = on_demand("crmsh.levels.operation.cluster_drill_live")

_USAGE = (
    "drill [--pairs] [--json] [--accept LOSS]… [--random HOURS] [--seed NUMBER] "
    "[--move NODE] [--stop NODE] [--reset NODE] [NODE…]"
)
_ACCEPT = "--accept"
_FOR_REAL = ("--move", "--stop", "--reset", "--ask")
_AT_RANDOM = ("--random", "--seed")
_LARGE_BYTES = 1 << 20


def drill(session: ShellSession, arguments: list[str]) -> None:
    """Predict the effect of each possible failure, such as a lost node or link, or of losing the named nodes
    together.
    """
    if any(word.partition("=")[0] in _AT_RANDOM for word in arguments):
        cluster_drill_random.drill_at_random(session, arguments)
        return
    if any(word.partition("=")[0] in _FOR_REAL for word in arguments):
        cluster_drill_live.drill(session, arguments)
        return
    given = parse_options(_USAGE, arguments)
    accepted, as_json = set(given.all(_ACCEPT)), given.has("--json")
    now = int(time.time())
    if len(session.backend.read()) > _LARGE_BYTES and not session.interactive:
        os.nice(10)  # give priority to the cluster daemons
    evidence = gather(session.backend)
    if session.backend.live:
        evidence = replace(evidence, failover=planned.current_failover(session.backend))
    forecaster = Forecaster(session.backend.parsed(), evidence, now)
    if named := [_online(forecaster, word) for word in given.words]:
        loss = forecaster.predict_node_loss(*dict.fromkeys(named))
        session.report(loss, json_text(loss) if as_json else join_lines(forecast_output.details(loss, now)))
        losses = [loss]
    else:
        forecast = forecaster.forecast(pairs=True if given.has("--pairs") else None)
        session.report(forecast, json_text(forecast) if as_json else join_lines(forecast_output.table(forecast)))
        losses = [each for each in forecast.losses if each.kind != "pair"]
    for name in sorted(accepted - {each.title for each in losses}):
        session.warning(
            f"drill: {_ACCEPT} '{name}' has no effect, because it does not match any single node, link "
            "or device failure that the drill simulated"
        )
    if wrong := [each.title for each in losses if each.level == WRONG and each.title not in accepted]:
        options = (word for title in wrong for word in (_ACCEPT, title))
        command = shlex.join(["crm", "cluster", "drill", *arguments, *options])
        hint = f"To accept these risks, so that they no longer cause exit code 1, run: {command}"
        raise CommandError(
            f"not every service would survive the loss of {abbreviated_list(wrong)}", () if named else (hint,)
        )


def _online(forecaster: Forecaster, name: str) -> str:
    found = next((each for each in (*forecaster.nodes, *forecaster.guests) if each.lower() == name.lower()), None)
    if found is None:
        near = (
            did_you_mean(name, forecaster.nodes) or f"; online nodes: {abbreviated_list(forecaster.nodes, 8) or 'none'}"
        )
        raise CommandError(f"drill: '{name}' is not an online cluster node or remote node{near}", rc=exit_codes.NO_SUCH)
    return found
