"""What nodes run on, for whoever asks whether a cluster is well: links, disks, clocks, files, what was set aside."""

from __future__ import annotations

import time
from collections.abc import Iterator

from crmd.client import ClientError
from host.joining.compatibility import compare, refused_nodes
from host.joining.machine import addresses_of
from manage.backend import Backend
from manage.ground.remedy import Remedy, remedy
from manage.status.finding import REMEMBERED_S, RISK, UNSEEN, WELL, WRONG, Finding

MACHINES_WELL = "links, disks, clocks and files of the nodes are as they should be"


def about_machines(backend: Backend) -> list[Finding]:
    """What a running cluster's nodes say of themselves, and what this node has set aside."""
    client = backend.client()
    begun = time.monotonic()
    try:
        if not client.state().dc:
            return [_unseen("there is no DC"), *_set_aside(backend)]
        told = client.change_files(None, trial=True)
    except ClientError as error:
        return [_unseen(error.text), *_set_aside(backend)]
    took_ms = round((time.monotonic() - begun) * 1000)
    refused = refused_nodes(told.members, told.off, addresses_of)
    found = [
        Finding(WRONG, f"node {finding.text}", Remedy("", (), finding.remedy), node=node)
        for node, finding in refused.items()
    ]
    found += [
        Finding(
            WRONG if subject.urgent else RISK,
            finding.text,
            Remedy("", (), finding.remedy) if finding.remedy else None,
        )
        for subject in compare(told.members, (), took_ms)
        for finding in subject.findings
    ]
    if not found and not told.off:  # of a node that is missing nobody has seen that
        found = [Finding(WELL, MACHINES_WELL)]
    return [*found, *_set_aside(backend)]


def _unseen(why: str) -> Finding:
    return Finding(UNSEEN, f"links, disks, clocks and files of the nodes were not looked at: {why}")


def _set_aside(backend: Backend) -> Iterator[Finding]:
    """A change that somebody made and that does not count: whoever made it should hear of it."""
    try:
        kept = backend.client().divergences()
    except ClientError:
        return
    for each in kept:
        if time.time() - each.kept_at < REMEMBERED_S:
            text = f"a configuration is kept aside on this node and does not count: {each.reason}"
            yield Finding(RISK, text, remedy("crm cib divergences", text="{} lists it"), each.kept_at)
