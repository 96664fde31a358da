"""Reads a drill request from standard input and writes JSON lines, as defined in `manage.drill.random_messages`."""

from __future__ import annotations

import gc
import itertools
import os
import sys
from collections.abc import Iterator

import msgspec

from cib.errors import CibError
from lab.drill.model import ClusterModel
from lab.drill.runner import simulate_seed
from lab.drill.stack_settings import CannotSimulate
from manage.drill.random_messages import Answer, Model, Request, Unplayable

EMPTY_SEEDS_MAX = 5
"""The drill ends early after this many consecutive seeds without a fault or a finding."""
_HOUR_MS = 3_600_000


def answers(request: Request) -> Iterator[Answer]:
    """Yield a description of the model, then the result of each seed. The output depends only on the request."""
    try:
        model = ClusterModel(request)
    except (CannotSimulate, CibError) as error:
        yield Unplayable(f"cannot simulate this cluster: {error}")
        return
    yield Model(tuple(model.played), tuple(model.left_out))
    lasted_ms = in_vain = 0
    for seed in itertools.count(request.seed):
        played = simulate_seed(model, seed, whole=not request.hours)
        yield played
        lasted_ms += played.lasted_ms
        in_vain = 0 if played.faults or played.findings else in_vain + 1
        if lasted_ms >= request.hours * _HOUR_MS or in_vain == EMPTY_SEEDS_MAX:
            return


def main() -> None:
    """Serve one request at low priority, because the drill may share a machine with the cluster daemons."""
    os.nice(10)
    gc.set_threshold(20_000)
    for answer in answers(msgspec.json.decode(sys.stdin.buffer.read(), type=Request)):
        sys.stdout.buffer.write(msgspec.json.encode(answer) + b"\n")
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    main()
