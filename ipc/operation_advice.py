"""The timeouts and monitor intervals that an agent or systemd unit advises.

The executor reports the advice with operation results, the DC records it in the resource's history, and the scheduler
uses it for the settings that the configuration omits. The text form is `start=60 stop=60 interval=20`, in seconds.
"""

from collections.abc import Mapping
from functools import lru_cache

from ipc.text.integer_parsing import is_number

Advice = Mapping[str, int]
"""Seconds by action name, and by `INTERVAL` and `PROMOTED_INTERVAL`."""

ADVICE = "advice"
"""The attribute of `lrm_resource` that holds the text form."""
INTERVAL = "interval"
PROMOTED_INTERVAL = "promoted-interval"
TIMED_ACTIONS = (
    "start", "stop", "monitor", "promote", "demote", "notify", "reload", "reload-agent", "migrate_to", "migrate_from",
)  # fmt: skip
BUILT_IN_TIMEOUT_S = 20
"""Pacemaker's default timeout. Advice can only raise it."""
BUILT_IN_INTERVAL_S = 10

_INTERVALS = (INTERVAL, PROMOTED_INTERVAL)
_SECONDS_MAX = 86_400


def format_advice(advice: Advice) -> str:
    """Return the text form, without the values that would not change a built-in default."""
    names = [name for name in TIMED_ACTIONS if advice.get(name, 0) > BUILT_IN_TIMEOUT_S]
    names += [INTERVAL] if advice.get(INTERVAL, 0) not in (0, BUILT_IN_INTERVAL_S) else []
    names += [PROMOTED_INTERVAL] if advice.get(PROMOTED_INTERVAL) else []
    return " ".join(f"{name}={min(advice[name], _SECONDS_MAX)}" for name in names)


@lru_cache(maxsize=256)
def parse_advice(text: str) -> Advice:
    """Parse the text form, ignoring invalid words. The result is shared and must not be modified."""
    words = (word.partition("=") for word in text.split())
    return {
        name: int(value)
        for name, _, value in words
        if name in (*TIMED_ACTIONS, *_INTERVALS) and is_number(value) and 0 < int(value) <= _SECONDS_MAX
    }


def merge_advice(first: Advice, second: Advice) -> Advice:
    """Combine the advice of two nodes, taking the longer timeouts and the shorter intervals."""
    if first == second:
        return first
    both = {name: (min if name in _INTERVALS else max)(first[name], second[name]) for name in first.keys() & second}
    return {**first, **second, **both}


def advised_timeout_ms(advice: Advice, action: str) -> int:
    """Return the timeout of an action for which the configuration sets none."""
    return max(advice.get(action, 0), BUILT_IN_TIMEOUT_S) * 1000


def agent_key(standard: str, provider: str | None, kind: str) -> str:
    """Return the name under which an agent's advice is kept. All resources with that agent share the advice."""
    return f"{standard}:{provider or ''}:{kind}"
