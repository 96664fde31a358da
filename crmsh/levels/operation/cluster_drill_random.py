"""`crm cluster drill --random` and `--seed`: simulate the configuration under random faults."""

from __future__ import annotations

import os
import re
import secrets
from contextlib import closing, suppress

from msgspec import UNSET, UnsetType

from crmsh.invocation.cib_selection import live_backend
from crmsh.invocation.json_output import json_text
from crmsh.invocation.shadow_copies import shadow_path
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.option_parser import Parsed
from manage.drill import random_drill_output
from manage.drill.forecast_inputs import Evidence, gather
from manage.drill.random_drill import SEEDS, Tally, run_simulator
from manage.drill.random_drill_request import build_request
from manage.drill.random_messages import Event, Played

HOURS_MAX = 10_000


class RandomDrill(Tally):
    """The results of a random drill."""

    chains: tuple[tuple[Event, ...], ...] | UnsetType = UNSET
    """All events of the run, if a single seed was requested."""


def drill_at_random(session: ShellSession, arguments: list[str]) -> None:
    """Simulate random failures and report the problems found. After Ctrl-C, report those found so far."""
    given = parse_options("drill [--random HOURS] [--seed NUMBER] [--json]", arguments)
    hours, seed = _hours_and_seed(given)
    request = build_request(session.backend.parsed(), _history(session), hours, seed)
    tally, last, is_whole = RandomDrill(seed), None, False
    is_watched = session.err_stream.isatty() and hours > 0
    try:
        with suppress(KeyboardInterrupt), closing(run_simulator(request)) as answers:
            for answer in answers:
                tally.add(answer)
                last = answer if isinstance(answer, Played) and not hours else None
                if is_watched:
                    _show(session, f"{min(100, int(tally.lasted_ms / hours / 36_000))} %: {len(tally.found)} found")
            is_whole = True
    finally:
        if is_watched:
            _show(session, "")
    if last is not None:
        tally.chains = last.chains
    text = json_text(tally) if given.has("--json") else "\n".join(random_drill_output.report(tally, last))
    session.report(tally, text)
    if tally.found:
        raise CommandError(f"the drill found {len(tally.found)} problem{'s' * (len(tally.found) > 1)}")
    if not is_whole:
        raise CommandError("the drill was interrupted")
    if not tally.faults:
        raise CommandError("no service started in the simulation, so no fault was injected", rc=exit_codes.CONFIG)


def _show(session: ShellSession, text: str) -> None:
    session.err_stream.write(f"\r{text}\x1b[K")
    session.err_stream.flush()


def _hours_and_seed(given: Parsed) -> tuple[float, int]:
    """Return the number of hours to simulate and the first random seed. 0 hours means replaying only that seed."""
    if given.count("--random") > 1 or given.count("--seed") > 1:
        raise CommandError("drill: an option is repeated: expected --random and --seed at most once each")
    hours, seed = given.get("--random"), given.get("--seed")
    if hours and not (re.fullmatch(r"[0-9]*\.?[0-9]+", hours) and 0 < float(hours) <= HOURS_MAX):
        expected = f"a number of simulated hours, such as 24 or 0.5, up to {HOURS_MAX}"
        raise CommandError(f"drill: --random '{hours}': expected {expected}")
    if seed and not re.fullmatch(r"[0-9]{1,18}", seed):
        raise CommandError(
            f"drill: --seed '{seed}': expected an integer, as printed with a finding of an earlier random drill"
        )
    return float(hours or 0), int(seed) if seed else secrets.randbelow(SEEDS)


def _history(session: ShellSession) -> Evidence:
    """Return the timings recorded by the running cluster, for use in the simulation.

    If the session works on a CIB file rather than the live CIB or a shadow CIB, return no timings, because the file may
    describe another cluster.
    """
    if session.backend.live:
        return gather(session.backend)
    with suppress(Failure):
        if os.path.exists(shadow_path(session.backend.name)):
            return gather(live_backend())
    return Evidence()
