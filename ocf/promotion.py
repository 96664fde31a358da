"""Promotion scores: how much an instance of an agent wants to be the promoted one, as the policy engine reads it."""

import sys

from ocf.cluster_tool import call_tool

TOOL = "crm_attribute"


def set_score(score: int) -> None:
    """Let the instance on this node have this score until the node leaves the cluster. See `_call` for failures."""
    _call("--promotion", "--update", str(score))


def delete_score() -> None:
    """Forget the instance's score: without one it is never promoted."""
    _call("--promotion", "--delete")


def _call(*arguments: str) -> None:
    """A failure is told on standard error and is no failure of the action.

    The service does what it should, and outside a cluster nobody asks for scores.
    """
    if wrong := call_tool(TOOL, *arguments):
        sys.stderr.write(f"{wrong}\n")
