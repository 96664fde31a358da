"""Tries a built-in agent on a resource without starting or stopping it, for the upgrade check.

An agent's module may define `check_start(call)`, which raises the error with which a start on this node would be
rejected. That function must change nothing, and must not require the resources that start earlier.
"""

import contextlib
import io
import os
from collections.abc import Callable, Mapping
from dataclasses import replace
from importlib import import_module

from ocf.agent import Agent, Call, Exit
from ocf.lib.call_timeouts import call_in_child

Outcome = tuple[int, str] | None
"""The exit code and error output, or None if the agent timed out or crashed."""


def try_probe(module: str, environment: Mapping[str, str], limit_s: float) -> Outcome:
    return _run(import_module(module).AGENT, "monitor", environment, limit_s)


def try_start(module: str, environment: Mapping[str, str], limit_s: float) -> Outcome:
    """Run only the checks with which the start action begins."""
    loaded = import_module(module)
    check: Callable[[Call], None] = getattr(loaded, "check_start", lambda _: None)

    def start(call: Call) -> Exit:
        check(call)
        return Exit.OK

    return _run(replace(loaded.AGENT, handlers={"start": start}), "start", environment, limit_s)


def _run(agent: Agent, action: str, environment: Mapping[str, str], limit_s: float) -> Outcome:
    def in_child() -> str:
        os.environ.clear()
        os.environ.update(environment)
        with contextlib.redirect_stderr(io.StringIO()) as errors:
            return f"{agent.run(action, environment):d} {errors.getvalue()}"

    if (answer := call_in_child(in_child, limit_s)) is None:
        return None
    code, _, output = answer.partition(" ")
    return int(code), output
