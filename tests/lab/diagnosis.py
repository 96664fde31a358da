"""Diagnoses a fault as an administrator would: `crm cluster health`, then at most two commands that it prints."""

import re
import time

from lab.namespaces.lab import Lab

ASKED = "node1"
"""The tests never inject a fault on this node."""
_READ_ONLY = re.compile(r"'(crm (?:resource failures [\w-]+|explain [\w-]+|cluster timing))'")
_PAUSE_S = 4
"""A health check starts processes on every node, which compete with the recovery."""


def assert_identified(lab: Lab, pattern: str) -> str:
    """Wait until the output matches a regular expression, and return the output."""
    transcript = [""]

    def ask(command: str) -> str:
        lines = lab[ASKED].run(command.split(), check=False).stdout.splitlines(keepends=True)
        return f"# {command}\n" + "".join(line for line in lines if not line.startswith("OK"))

    def matches() -> bool:
        time.sleep(_PAUSE_S)
        transcript[0] = ask("crm cluster health")
        for command in list(dict.fromkeys(_READ_ONLY.findall(transcript[0])))[:2]:
            if not re.search(pattern, transcript[0]):
                transcript[0] += ask(command)
        return re.search(pattern, transcript[0]) is not None

    try:
        lab.wait_for(f"the diagnosis matches {pattern}", matches)
    finally:
        print(transcript[0])  # noqa: T201 - pytest shows it with a failure
    return transcript[0]


def firewall(hook: str, rule: str) -> str:
    """Return the command that adds one nftables rule on a node."""
    chain = f"add chain inet fault rules {{ type filter hook {hook} priority -10; }}"
    return f"nft 'add table inet fault; {chain}; add rule inet fault rules {rule}'"


NO_FIREWALL = "nft 'add table inet fault; delete table inet fault'"
