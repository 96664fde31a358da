"""`crm cluster drill`: predict the effect of each possible failure, or dispatch to a random or live drill."""

from __future__ import annotations

import os
import shlex
import time
from typing import TYPE_CHECKING

from msgspec.structs import replace

from crmsh.invocation.json_output import json_text
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from ipc import exit_codes
from ipc.lazy_import import on_demand
from manage.common.crm_syntax_errors import did_you_mean
from manage.drill import forecast_output
from manage.drill.failover_forecast import Forecaster, abbreviated_list
from manage.drill.forecast_inputs import gather
from manage.status.health_finding import WRONG

if TYPE_CHECKING:
    from crmsh.levels.operation import cluster_drill_live, cluster_drill_random
    from host.health.failover import planned
else:
    planned = on_demand("host.health.failover.planned")
    cluster_drill_random = on_demand("crmsh.levels.operation.cluster_drill_random")
    cluster_drill_live = on_demand("crmsh.levels.operation.cluster_drill_live")

_FLAGS = ("--pairs", "--json")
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
    accepted, arguments = _without_accepted(arguments)
    if unknown := [word for word in arguments if word.startswith("-") and word not in _FLAGS]:
        expected = ", ".join((*_FLAGS, _ACCEPT, *_AT_RANDOM, *_FOR_REAL[:-1]))
        raise CommandError(f"drill: unknown option '{unknown[0]}': expected {expected} or node names")
    now = int(time.time())
    if len(session.backend.read()) > _LARGE_BYTES and not session.interactive:
        os.nice(10)  # give priority to the cluster daemons
    evidence = gather(session.backend)
    if session.backend.live:
        evidence = replace(evidence, failover=planned.current_failover(session.backend))
    forecaster = Forecaster(session.backend.parsed(), evidence, now)
    if named := [_online(forecaster, word) for word in arguments if word not in _FLAGS]:
        loss = forecaster.predict_node_loss(*dict.fromkeys(named))
        session.report(
            loss, json_text(loss) if "--json" in arguments else "\n".join(forecast_output.details(loss, now))
        )
        losses = [loss]
    else:
        forecast = forecaster.forecast(pairs=True if "--pairs" in arguments else None)
        session.report(
            forecast, json_text(forecast) if "--json" in arguments else "\n".join(forecast_output.table(forecast))
        )
        losses = [each for each in forecast.losses if each.kind != "pair"]
    for name in sorted(accepted - {each.title for each in losses}):
        session.warning(
            f"drill: {_ACCEPT} '{name}' has no effect, because it does not match any single node, link "
            "or device failure that the drill simulated"
        )
    if wrong := [each.title for each in losses if each.level == WRONG and each.title not in accepted]:
        options = (word for title in (*sorted(accepted), *wrong) for word in (_ACCEPT, title))
        command = shlex.join(["crm", "cluster", "drill", *arguments, *options])
        hint = f"To accept these risks, so that they no longer cause exit code 1, run: {command}"
        raise CommandError(
            f"not every service would survive the loss of {abbreviated_list(wrong)}", () if named else (hint,)
        )


def _without_accepted(arguments: list[str]) -> tuple[set[str], list[str]]:
    """Split the arguments into the failure scenarios named with --accept and the remaining arguments."""
    accepted, others, words = set(), [], iter(arguments)
    for word in words:
        option, has_value, value = word.partition("=")
        if option != _ACCEPT:
            others.append(word)
            continue
        value = value if has_value else next(words, "")
        if not value.strip() or value.startswith("-"):
            raise CommandError(
                f"drill: {_ACCEPT} needs the name of a simulated failure, such as 'link eth0'. The names "
                "are in the first column of the drill's output"
            )
        accepted.add(value)
    return accepted, others


def _online(forecaster: Forecaster, name: str) -> str:
    found = next((each for each in (*forecaster.nodes, *forecaster.guests) if each.lower() == name.lower()), None)
    if found is None:
        near = (
            did_you_mean(name, forecaster.nodes) or f"; online nodes: {abbreviated_list(forecaster.nodes, 8) or 'none'}"
        )
        raise CommandError(f"drill: '{name}' is not an online cluster node or remote node{near}", rc=exit_codes.NO_SUCH)
    return found
