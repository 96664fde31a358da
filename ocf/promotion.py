"""Set and delete promotion scores, by which the scheduler chooses the clone instances to promote."""

import sys

from ocf.lib.cluster_tools import call_tool

TOOL = "crm_attribute"


def set_score(score: int) -> None:
    """Set the local instance's promotion score. It lasts until the node leaves the cluster. Errors are only logged."""
    _call("--promotion", "--update", str(score))


def delete_score() -> None:
    """Delete the local instance's promotion score, so that the instance is not promoted."""
    _call("--promotion", "--delete")


def _call(*arguments: str) -> None:
    """Run crm_attribute to change the promotion score, and print any error to standard error.

    An error does not fail the agent's action, because the service itself still works. The agent may also be running
    outside a cluster, where no score is needed.
    """
    if wrong := call_tool(TOOL, *arguments):
        sys.stderr.write(f"{wrong}\n")
