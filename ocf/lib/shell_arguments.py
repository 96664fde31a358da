"""Split an agent parameter into arguments, with shell quoting but without expansion."""

import shlex

from ocf.agent import Call, Exit, fail


def split_parameter(call: Call, name: str) -> list[str]:
    """Split a parameter into command-line arguments. Raise AgentError for an unmatched quote."""
    try:
        return shlex.split(call.text(name))
    except ValueError as error:
        if call.tolerant:
            return []
        fail(Exit.NOT_CONFIGURED, f"parameter {name}: {call.text(name)!r}: {error}")
