"""Convert a cman quorum disk. Source: qdisk(5).

Its heuristics become health checks with a location rule. SBD can replace its node resets, and an arbiter its vote. The
importer only describes those two steps, because SBD overwrites a disk that the old cluster may still need, and an
arbiter requires another machine.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from itertools import combinations
from pathlib import PurePath

from manage.importers.cman.xml_elements import Tag, pairs
from manage.importers.proposal import Verdict
from manage.importers.proposal_builder import ProposalBuilder

_TWO_NODES = 2
_HEURISTICS_MAX = 10
"""The maximum that qdiskd accepts."""
_PING_OPTIONS_WITH_VALUE = ("-c", "-t", "-w", "-W", "-I", "-i", "-s")
_CYCLES, _HEURISTIC_INTERVAL_S = 10, 2
"""The defaults for the quorum disk's `tko` and a heuristic's `interval`."""
_RESTART = "run 'systemctl restart heartbeat' on one node at a time"


def convert_quorum_disk(
    tag: Tag, node_count: int, services: Sequence[str], has_sbd: bool, builder: ProposalBuilder
) -> None:
    """Convert a `<quorumd>` element. `services` lists the IDs of the imported services. Raises NotImported."""
    heuristics = tag.below("heuristic")
    if node_count <= _TWO_NODES:
        text = (
            "replace the quorum disk's vote with an arbiter (on Corosync, use corosync-qdevice). "
            "Install Pacekeeper on a third machine, copy the key with 'scp /etc/ha.d/authkeys "
            "NAME:/etc/ha.d/', and run 'heartbeat arbiter --enable' there. Then add 'arbiter NAME "
            f"ADDRESS' to ha.cf on both nodes, and {_RESTART}"
        )
        builder.note(Verdict.TO_DO, tag.place, text)
        for heuristic in heuristics:
            if address := _pinged(heuristic.text("program")):
                text = (
                    f"if you have no arbiter, add 'ping {address}' to ha.cf on both nodes to detect which "
                    "node is isolated"
                )
                builder.note(Verdict.TO_DO, heuristic.place, f"{text}, and run 'heartbeat reload' on each")
    else:
        text = (
            "the quorum disk's votes are not imported: services run only in a partition with more than half "
            "of the nodes"
        )
        builder.note(Verdict.NO_COUNTERPART, tag.place, text)
    if has_sbd:
        builder.note(
            Verdict.SAME, tag.place, "the cluster's existing SBD fencing replaces node eviction through the quorum disk"
        )
    else:
        quoted = shlex.quote(tag.text("device", "DISK") if "label" not in tag.values else "DISK")
        text = (
            "the quorum disk no longer evicts failed nodes, so set up SBD instead; see 'crm script show "
            "sbd' for its requirements. Setting up SBD overwrites the disk, so stop qdiskd first. Run "
            f"'crm sbd device add {quoted}', {_RESTART}, and run 'crm script run sbd devices={quoted}'. If "
            "you do this before the import, SBD becomes each node's last fencing level. Otherwise, add "
            "SBD to fencing_topology for each node that has levels"
        )
        builder.note(Verdict.TO_DO, tag.place, text)
    if heuristics and tag.flag("reboot", default=True) and services:
        _convert_heuristics(tag, heuristics, services, builder)
    else:
        for heuristic in heuristics:
            builder.note(
                Verdict.NO_COUNTERPART,
                heuristic.place,
                "this quorum disk heuristic is not imported, because its failure only caused a node to "
                "lose the quorum disk's votes",
            )
    tag.mark_handled()


def _convert_heuristics(tag: Tag, heuristics: list[Tag], services: Sequence[str], builder: ProposalBuilder) -> None:
    if len(heuristics) > _HEURISTICS_MAX:
        raise heuristics[_HEURISTICS_MAX].error(f"expected at most {_HEURISTICS_MAX}")
    patience_s = (tag.seconds("interval") or 1) * ((tag.number("tko") or _CYCLES) - 1)
    scores = {_check(each, patience_s, builder): max(each.number("score"), 1) for each in heuristics}
    total = sum(scores.values())
    least = tag.number("min_score") if tag.number("min_score") > 0 else (total + 1) // 2
    if least > total:
        raise tag.error(f'min_score="{least}": expected at most {total}, the sum of all heuristic scores')
    spare = total - least
    fatal = [
        names
        for count in range(1, len(scores) + 1)
        for names in combinations(scores, count)
        if (lost := sum(scores[name] for name in names)) > spare >= lost - min(scores[name] for name in names)
    ]
    # A heuristic without a result yet is treated as failed.
    rules = " ".join("rule -inf: " + " and ".join(f"{name} ne 1" for name in names) for names in fatal)
    subject = services[0] if len(services) == 1 else f"{{ {' '.join(services)} }}"
    builder.lines.append(f"location {builder.new_id('where-heuristics-pass')} {subject} {rules}")
    builder.note(
        Verdict.SAME, tag.place, f"services run only on nodes whose heuristics score at least {least} of {total}"
    )
    builder.note(Verdict.DIFFERS, tag.place, "a node whose heuristics fail stops its services, and is not rebooted")


def _check(heuristic: Tag, patience_s: int, builder: ProposalBuilder) -> str:
    """Add a clone that runs a qdiskd heuristic, and return the node attribute that holds the result.

    If the heuristic sets no `tko` (tolerated failures), it may fail for `patience_s` seconds before the attribute
    changes.
    """
    program, name = heuristic.needed("program"), builder.new_id("heuristic")
    interval_s = heuristic.seconds("interval") or _HEURISTIC_INTERVAL_S
    failures = max(heuristic.number("tko") or patience_s // interval_s, 1)
    timeout_s = max(interval_s * failures, 10)
    script = shlex.join(["/bin/sh", "-c", program])
    values = {"name": name, "script": script, "user": "root", "timeout": str(timeout_s), "fall": str(failures)}
    limit = f"timeout={timeout_s + 20}s"
    builder.lines += [
        f"primitive {name} ocf:pacekeeper:track{pairs('params', values)}"
        f" op start {limit} op stop {limit} op monitor interval={interval_s}s {limit}",
        f"clone {builder.new_id(name, 'clone')} {name} meta failure-timeout=60s",
    ]
    if first := re.match(r"[\w/.+-]+(?!\S)", program):
        builder.require_locally(
            f"command -v {first[0]}",
            f"{heuristic.place}: the heuristic program {first[0]} is not installed, so no service would run",
        )
    return name


def _pinged(program: str) -> str:
    """Return the host that a command pings, or an empty string if it is not a simple ping."""
    try:
        name, *words = shlex.split(program)
    except ValueError:
        return ""
    before = ["", *words]
    hosts = [w for at, w in enumerate(words) if not w.startswith("-") and before[at] not in _PING_OPTIONS_WITH_VALUE]
    return hosts[0] if PurePath(name).name in ("ping", "ping6") and len(hosts) == 1 else ""
