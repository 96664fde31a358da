"""Finds the failure scenarios that have become worse since the last nightly drill, and the change that caused each.

The cause is found by bisection: archived configurations are simulated with the current cluster status.
"""

from __future__ import annotations

import copy
import time
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from cib.disk.archived_versions import archived
from cib.document import Document
from cib.values.attribute_names import FAIL_COUNT, FailureName
from cib.values.version import ConfigurationVersion
from crmd.incidents.last_drill_result import DrillAnswer, Drilled
from ipc.text.formatting import abbreviated
from ipc.tool_error import Failure
from manage.common.durations import human_duration
from manage.drill import forecast_output
from manage.drill.failover_forecast import LEVELS, Forecaster, Loss, abbreviated_list
from manage.drill.forecast_inputs import Evidence
from manage.health.findings.health_finding import WELL, WRONG
from manage.state.history.cib_versions import (
    ArchivedVersion,
    archived_versions_in,
    changes_between,
    configuration_in,
    read_cib_header,
)
from manage.state.history.log_file_handle import stored_file_at
from pengine.local_timezone import process_zone

TRACED_MAX = 3
"""The maximum number of regressions whose cause is determined, starting with the worst."""
UNTRACED = f"not determined, because the drill traces only the {TRACED_MAX} worst regressions"
SLOWER_TIMES, SLOWER_MS = 2, 30_000
"""A longer downtime is a regression if it has grown by at least this factor and this amount."""

Key = tuple[str, tuple[str, ...]]


def key_of(row: Loss | DrillAnswer) -> Key:
    """Return the key that identifies a failure scenario across drills."""
    return row.kind, tuple(sorted(row.names))


def answer_of(loss: Loss) -> DrillAnswer:
    """Return the summary of a scenario that is stored for comparison with the next drill."""
    is_known = not loss.down and all(each.last_at for fate in loss.fates for each in fate.arrivals)
    away_ms = max((each.away_ms for each in loss.fates), default=0) if is_known else 0
    return DrillAnswer(loss.kind, loss.names, loss.level, tuple(loss.down), len(loss.remarks), away_ms)


def is_worse(now: DrillAnswer, before: DrillAnswer | None) -> bool:
    """Return whether the predicted outcome of a failure scenario is worse than in the previous drill.

    `before` is None if the previous drill did not include the scenario.
    """
    if now.kind == "pair":  # Few clusters are designed to survive every double failure.
        return before is not None and now.level == WRONG != before.level
    if before is None:
        return now.level == WRONG
    if now.level != before.level:
        return LEVELS.index(now.level) < LEVELS.index(before.level)
    if now.level == WRONG:  # For a link, the affected services vary with every move, but the remedy does not.
        return now.kind != "link" and not set(now.down) <= set(before.down)
    return now.remarks > before.remarks or _is_slower(now, before)


def _is_slower(now: DrillAnswer, before: DrillAnswer) -> bool:
    return before.away_ms > 0 and now.away_ms >= max(SLOWER_TIMES * before.away_ms, before.away_ms + SLOWER_MS)


def archived_versions(directory: Path) -> list[ArchivedVersion]:
    """Return the readable configuration versions in a node's CIB directory, oldest first."""
    heads = []
    with suppress(OSError):
        for path in (directory / "cib.xml", *(Path(each.path) for each in archived(directory))):
            with suppress(OSError, Failure):
                file = stored_file_at(path)
                heads.append((file, read_cib_header(file)))
    return archived_versions_in(heads, process_zone())[::-1]


class NightlyDrill:
    """The nightly drill, which simulates failures on a CIB and detects outcomes that are worse than in the
    last drill.
    """

    def __init__(self, document: Document, evidence: Evidence, now: int) -> None:
        """Predict all failure scenarios. Raises Failure."""
        self._document, self._evidence, self._now = document, evidence, now
        forecaster = Forecaster(document, evidence, now)
        self._online, self._losses = tuple(forecaster.nodes), forecaster.forecast().losses
        self._failures = tuple(dict.fromkeys(_failures(document)))
        self._traced: list[Loss] = []
        self._tried: dict[str, dict[Key, DrillAnswer]] = {}
        """The cached results of the regressed scenarios under each earlier configuration version."""

    def compared(self, before: Drilled | None, node: str, kept: Sequence[ArchivedVersion]) -> Drilled:
        """Return the result of this drill, marking the predictions that are worse than in the previous drill, `before`.

        `node` is the node that stores the result and sends the alerts. `kept` lists the archived configurations, oldest
        first, which are searched for the change that caused a regression.
        """
        earlier = {key_of(each): each for each in before.answers} if before is not None else {}
        answers = {
            key_of(each): _carry_over_regression(answer_of(each), earlier.get(key_of(each))) for each in self._losses
        }
        worse = [each for each in self._losses if is_worse(answers[key_of(each)], earlier.get(key_of(each)))]
        self._traced = worse[:TRACED_MAX]
        for loss in worse:
            key, was = key_of(loss), earlier.get(key_of(loss))
            cause = ""
            if before is not None:
                cause = self._cause(key, was, before, kept) if loss in self._traced else UNTRACED
            answers[key] = replace(answers[key], worse_at=self._now, how=describe_regression(loss, was), cause=cause)
        told = [(each.title, answers[key_of(each)]) for each in worse]
        about = worse[0].names[0] if worse and worse[0].kind in ("node", "pair") else node
        version = self._document.version
        return Drilled(
            self._now, node, (version.admin_epoch, version.epoch), tuple(answers.values()), self._online,
            self._failures, _alert(told), about,
        )  # fmt: skip

    def _cause(self, key: Key, was: DrillAnswer | None, before: Drilled, kept: Sequence[ArchivedVersion]) -> str:
        version = self._document.version
        now = version.admin_epoch, version.epoch
        if now == before.version or (was is None and key[0] == "node" and key[1][0] not in before.online):
            return self._describe_state_change(before)
        since = [each for each in kept if _number(each) <= now]
        since = since[max(0, sum(_number(each) <= before.version for each in since) - 1) :]

        def is_bad(one: ArchivedVersion) -> bool:
            answer = self._results_for_version(one).get(key)
            return answer is not None and is_worse(answer, was)

        with suppress(Failure):  # An archived version is damaged or has been removed.
            first = 0 if not since or is_bad(since[0]) else bisect_left(since, True, 1, key=is_bad)
            if 0 < first < len(since):
                return _change(since[first - 1], since[first])
            if since and first == 0 and _number(since[0]) <= before.version:
                return self._describe_state_change(before)
        return (
            f"the configuration has changed since version {'.'.join(map(str, before.version))}, but the "
            "intermediate versions are not available"
        )

    def _results_for_version(self, one: ArchivedVersion) -> dict[Key, DrillAnswer]:
        """Simulate the failure scenarios that have become worse, using an archived configuration and the current
        status.

        Raises Failure.
        """
        if one.head.version not in self._tried:
            document = self._document.copy()
            now, then = document.section("configuration"), configuration_in(one.file).section("configuration")
            if now is not None and then is not None:
                document.root.replace(now, copy.deepcopy(then))
            forecaster = Forecaster(Document(document.root), self._evidence, self._now)
            if all(each.kind in ("node", "pair") for each in self._traced):
                there = (each.names for each in self._traced if set(each.names) <= set(forecaster.nodes))
                losses = tuple(forecaster.predict_node_loss(*names) for names in there)
            else:
                losses = forecaster.forecast().losses
            self._tried[one.head.version] = {key_of(each): answer_of(each) for each in losses}
        return self._tried[one.head.version]

    def _describe_state_change(self, before: Drilled) -> str:
        gone = [name for name in before.online if name not in self._online]
        come = [name for name in self._online if name not in before.online]
        failed = [each for each in self._failures if each not in before.failures]
        changes = (("offline", gone), ("failed", failed), ("online", come))
        said = "; ".join(f"{word} since the last drill: {abbreviated_list(names)}" for word, names in changes if names)
        return f"not a configuration change{f'; {said}' if said else ''}"


def _carry_over_regression(now: DrillAnswer, before: DrillAnswer | None) -> DrillAnswer:
    """Copy the time and cause of an earlier regression from a failure scenario's previous result to its new result.

    They are copied only if the scenario's severity has not changed.
    """
    if before is None or now.level == WELL or now.level != before.level:
        return now
    return replace(now, worse_at=before.worse_at, how=before.how, cause=before.cause)


def describe_regression(loss: Loss, before: DrillAnswer | None) -> str:
    """Describe how the outcome of a failure has become worse.

    The text continues a sentence such as `the loss of n1 ...`.
    """
    now, reasons = answer_of(loss), forecast_output.reasons(loss)
    if down := [each for each in loss.down if before is None or each not in before.down]:
        whys = (each.why for each in loss.fates if each.service in down and each.why)
        why = next(iter([*loss.remarks, *whys]), "")
        return f"would leave {abbreviated_list(down)} down{f' ({why})' if why else ''}"
    if before is not None and _is_slower(now, before) and (now.level, now.remarks) == (before.level, before.remarks):
        times = (human_duration(round(each.away_ms / 1000)) for each in (now, before))
        return "would cause about {} of downtime instead of {}".format(*times)
    return f"is a risk ({'; '.join(abbreviated(reasons, 2, 'more reasons'))})"


def _change(before: ArchivedVersion, after: ArchivedVersion) -> str:
    """Describe a configuration change with its version, time, author and content. Raises Failure."""
    words, head = changes_between(configuration_in(before.file), configuration_in(after.file)), after.head
    by = (("by", head.user), ("with", head.client), ("on", head.origin))
    who = "".join(f" {word} {value}" for word, value in by if value)
    when = time.strftime("%Y-%m-%d %H:%M", time.localtime(after.at))
    return f"version {head.version} of {when}{who}{f' ({abbreviated_list(words, 5)})' if words else ''}"


def _alert(told: Sequence[tuple[str, DrillAnswer]]) -> str:
    """Return the text of a single alert that covers all failure scenarios whose outcome has become worse.

    They share one alert because a single configuration change can affect every scenario.
    """
    causes: dict[str, list[str]] = {}
    for title, answer in told[:TRACED_MAX]:
        causes.setdefault(answer.cause, []).append(f"the loss of {title} {answer.how}")
    parts = [", and ".join(losses) + (f"; cause: {cause}" if cause else "") for cause, losses in causes.items()]
    more = [f"{len(told) - TRACED_MAX} more scenarios have become worse"] if told[TRACED_MAX:] else []
    return "; ".join([*parts, *more])


def _failures(document: Document) -> Iterator[str]:
    status = document.section("status")
    for state in status.iterchildren("node_state") if status is not None else ():
        for pair in state.iterfind("transient_attributes/*/nvpair"):
            name = pair.get("name", "")
            if name.startswith(FAIL_COUNT) and pair.get("value") != "0" and (failure := FailureName.parse(name)):
                yield f"{failure.resource} on {state.get('uname', '')}"


def _number(one: ArchivedVersion) -> ConfigurationVersion:
    return ConfigurationVersion.parse(one.head.version)
