"""The state of a `crm history` session: its source, period, nodes and exclusion patterns."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from pathlib import Path

from msgspec import Struct

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.compression import PACKED, plain_name
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.error_conversion import file_errors_as_failure
from manage.state.history.log_entry import LogEntry
from manage.state.history.log_files import entries_between, merge_by_time
from manage.state.history.log_locations import HistorySource, NodeLogs
from manage.state.history.scheduler_inputs import SavedInput, saved_input, saved_inputs
from manage.state.history.time_formats import show_time
from manage.state.history.transitions import PastTransition, runs_in
from pengine.local_timezone import process_zone

LIVE_FRAME_S = 86_400
"""The default length of the period for the live source."""
AFTER_S = 600
"""How far past the last input to search the log for the end of its transition."""


class HistoryBrowser(Struct):
    """Reads history according to the settings of a `crm history` session.

    `since` and `until` are in seconds since the epoch, or None if the user has set no limit.
    """

    source: HistorySource
    since: float | None = None
    until: float | None = None
    nodes: tuple[str, ...] = ()
    """The selected nodes. Empty selects all nodes."""
    excluded: tuple[str, ...] = ()
    """Regular expressions for the log lines to omit."""
    detail: int = 0

    @property
    def frame(self) -> tuple[float, float]:
        """The start and end of the selected period."""
        now = time.time()
        since = self.since if self.since is not None else now - LIVE_FRAME_S if self.source.live else 0
        return since, now if self.until is None else self.until

    @property
    def frame_text(self) -> str:
        """The selected period, formatted for display."""
        zone = process_zone()
        since, until = self.frame
        end = "now" if self.until is None and self.source.live else "the end"
        began = show_time(since, zone) if since else "the beginning"
        return f"{began} to {show_time(until, zone) if self.until is not None else end}"

    @property
    def no_transitions(self) -> str:
        """The message to display if the period contains no transitions."""
        text = f"no transitions from {self.frame_text}. Use 'limit' to select another period"
        if self.source.live:
            text += ". Transitions are stored on the node that was DC; run 'crm report' to collect them from all nodes"
        return text

    @property
    def chosen(self) -> list[NodeLogs]:
        """The locations of the logs, scheduler inputs and CIB of the selected nodes."""
        return [node for node in self.source.nodes if not self.nodes or node.name in self.nodes]

    def choose_nodes(self, names: list[str]) -> None:
        """Select the given nodes, or all nodes if the list is empty. Raises Failure for an unknown node."""
        known = [node.name for node in self.source.nodes]
        for name in names:
            if name not in known:
                raise Failure(
                    exit_codes.NO_SUCH,
                    f"history source {self.source.name} has no data for node "
                    f"'{name}' (available nodes: {', '.join(known)}){did_you_mean(name, known)}",
                )
        self.nodes = tuple(names)

    def entries(self, since: float | None = None, until: float | None = None) -> Iterator[LogEntry]:
        """Yield the log entries of a period in chronological order, omitting the lines that the user has excluded.

        The period defaults to the one selected in the `crm history` session. Raises Failure.
        """
        from_, to = self.frame
        left_out = [re.compile(each) for each in self.excluded]
        for entry in self._logged(from_ if since is None else since, to if until is None else until):
            if not any(each.search(entry.line) for each in left_out):
                yield entry

    def _logged(self, since: float, until: float) -> Iterator[LogEntry]:
        streams = [entries_between(node.log, node.name, since, until, node.zone) for node in self.chosen if node.log]
        with file_errors_as_failure(exit_codes.NO_INPUT, "cannot read"):
            yield from merge_by_time(streams)

    def inputs(self, *, all_times: bool = False) -> list[SavedInput]:
        """Return the saved scheduler inputs of the selected period, oldest first.

        With `all_times`, ignore the period. Raises Failure.
        """
        since, until = (0, time.time() + LIVE_FRAME_S) if all_times else self.frame
        with file_errors_as_failure(exit_codes.NO_INPUT, "cannot read"):
            found = [kept for node in self.chosen for kept in saved_inputs(node.inputs, node.name, since, until)]
        return sorted(found, key=lambda kept: (kept.at, kept.node, kept.number))

    def transitions(self, inputs: list[SavedInput]) -> list[PastTransition]:
        """Pair each scheduler input with its transition in the logs. Raises Failure."""
        if not inputs:
            return []
        entries = self._logged(min(kept.at for kept in inputs) - 1, max(kept.at for kept in inputs) + AFTER_S)
        runs = runs_in(entries)
        return [PastTransition(kept, runs.get((kept.node, kept.name))) for kept in inputs]

    def find_input(self, word: str = "") -> SavedInput:
        """Return the scheduler input that a command argument identifies.

        The argument is a number, NODE:NUMBER, a file name, or a negative offset from the latest input. The default is
        the latest input. Raises Failure.
        """
        if "/" in word or word.endswith((*PACKED, ".xml")):
            path = Path(word).expanduser()
            if path.is_file():
                return saved_input(path, path.parent.name)
        # Unless the user has set a period, find the latest transition regardless of its age.
        inputs = self.inputs(all_times=self.since is None and self.until is None)
        if not word or re.fullmatch(r"-\d+", word):
            if not inputs:
                raise Failure(exit_codes.NO_SUCH, self.no_transitions)
            if len(inputs) <= int(word[1:] or 0):
                raise Failure(
                    exit_codes.NO_SUCH, f"there are only {len(inputs)} transitions. Use 'transitions' to list them"
                )
            return inputs[int(word or 0) - 1]
        node, _, number = plain_name(word).rpartition(":")
        found = [
            kept for kept in self.inputs(all_times=True)
            if number in (str(kept.number), kept.name) and node in ("", kept.node)
        ]  # fmt: skip
        if len(found) == 1:
            return found[0]
        if found:
            names = ", ".join(f"{kept.node}:{kept.name}" for kept in found)
            raise Failure(exit_codes.MULTIPLE, f"transition '{word}' is ambiguous. Specify one of: {names}")
        raise Failure(
            exit_codes.NO_SUCH, f"there is no transition '{word}'. Use 'transitions' to list the available ones"
        )
