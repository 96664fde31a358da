"""Asserts that health finds no obstacle to a failover in a correctly configured cluster."""

import json
import time

_CODES = ("failover.", "fence-targets.", "fencing.agent-unusable", "replication.no-replica", "resources.no-failover")
_ATTEMPTS = 8


def assert_ready_to_fail_over(node):
    """Run the health check on a lab node, and return its JSON document."""
    return assert_no_failover_problem(lambda line: node.run(["sh", "-c", line], check=False).stdout)


def assert_no_failover_problem(output_of):
    """Like `assert_ready_to_fail_over`, for a function that returns the output of a shell command.

    The check is repeated a few times, because agents set promotion scores late and the load can cut a check short.
    """
    for _ in range(_ATTEMPTS):
        health = json.loads(output_of("crm cluster health --json 2>/dev/null"))
        findings = [each for each in health["findings"] if each.get("code", "").startswith(_CODES)]
        problems = [each["text"] for each in findings if each["level"] in ("risk", "wrong")]
        is_cut_short = any("not-run" in each["code"] for each in findings) and not any(
            each["code"] == "machines.versions-differ" for each in health["findings"]
        )
        if not problems and not is_cut_short:
            break
        time.sleep(2)
    print(*(f"{each['level']} {each['text']}" for each in findings), sep="\n")  # noqa: T201 - shown with a failure
    assert not problems, problems
    return health
