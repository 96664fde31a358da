"""Test an OCF agent for conformance by running its actions in the sequences that a cluster may use.

The expected results follow the OCF resource agent API 1.1 and Pacemaker's handling of exit codes. The test really
starts the agent's service on this node, and stops it at the end.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from cib.tree.xml import MalformedXml
from cib.values.scalars import interval_ms_or
from lrmd.exit_code_names import CODE_WORDS
from lrmd.messages import AgentName, Operation
from manage.resources.agents.agent_process import LocalAgentResult, run_agent_locally
from manage.resources.agents.manual_operations import UNNAMED
from manage.resources.agents.metadata import AgentMetadata, parse_metadata

LIMIT_MS = 60_000
"""The timeout for an action that has no recommended timeout."""
_INTERVAL_MS = 10_000
_NEEDED = ("start", "stop", "monitor", "meta-data", "validate-all")
_SUCCESS, _NOT_RUNNING, _PROMOTED = 0, 7, 8
_REFUSALS = (2, 5, 6)


class TrialFinding(Struct, frozen=True):
    """The result of one OCF conformance check.

    `what` names the check. If the check failed, `said` describes the problem.
    """

    what: str
    said: str = ""
    is_advice: bool = False

    @property
    def good(self) -> bool:
        """Whether the check passed."""
        return not self.said


class TrialStep(Struct, frozen=True):
    """One test step: an action, the situation in which it runs, and the acceptable exit codes."""

    action: str
    when: str = ""
    codes: tuple[int, ...] = (_SUCCESS,)
    interval_ms: int = 0
    is_advice: bool = False


_WATCH = TrialStep("monitor", "while running", interval_ms=_INTERVAL_MS)
_GONE = TrialStep("monitor", "after the stop", (_NOT_RUNNING,))
_WHILE_RUNNING = (
    _WATCH,
    TrialStep("monitor", "(probe) while running"),
    TrialStep("start", "while already running"),
    _WATCH,
)
_END = (TrialStep("stop"), _GONE, TrialStep("stop", "while already stopped"), _GONE)
_PROMOTION = (
    TrialStep("demote", "while unpromoted"),
    TrialStep("promote"),
    TrialStep("monitor", "while promoted", (_PROMOTED,), _INTERVAL_MS),
    TrialStep("promote", "while already promoted"),
    TrialStep("demote"),
    _WATCH,
)


def check_conformance(agent: AgentName, file: str, parameters: dict[str, str]) -> Iterator[TrialFinding]:
    """Test whether an agent conforms to the OCF standard, and yield the result of each check.

    To test an agent that is not installed, pass its path as `file`. The test ends early if further steps would be
    meaningless, or would stop a service that was already running.
    """
    trial = _Trial(agent, file, parameters)
    said = trial.execute(TrialStep("meta-data"))
    try:
        metadata = parse_metadata(said.output)
    except MalformedXml as error:
        yield TrialFinding("meta-data", said.reason or f"the output is not well-formed XML: {error}")
        return
    yield trial.evaluate(TrialStep("meta-data"), said)
    yield from check_metadata(metadata, agent.type)
    trial.metadata = metadata
    for step in (TrialStep("validate-all"), TrialStep("monitor", "before the first start", (_NOT_RUNNING,))):
        finding = trial.run(step)
        yield finding
        if not finding.good:
            return
    yield trial.run(TrialStep("stop", "before the first start"))
    try:
        yield from _check_lifecycle(trial)
    finally:
        trial.execute(TrialStep("stop"))
    yield from _check_misconfiguration(trial)


def _check_lifecycle(trial: _Trial) -> Iterator[TrialFinding]:
    started = trial.run(TrialStep("start"))
    yield started
    if not started.good:
        return
    actions = {action.name for action in trial.metadata.actions}
    steps = list(_WHILE_RUNNING)
    steps += [TrialStep(each) for each in ("notify", "reload", "reload-agent") if each in actions]
    steps += _PROMOTION if "promote" in actions else ()
    for step in (*steps, *_END, TrialStep("start", "after a stop"), _WATCH, *_END[:2]):
        yield trial.run(step)


def _check_misconfiguration(trial: _Trial) -> Iterator[TrialFinding]:
    """Check how the agent handles an unknown action and missing parameters."""
    yield trial.run(TrialStep("no-such-action", codes=(3,), is_advice=True))
    if any(parameter.required for parameter in trial.metadata.parameters):
        trial.parameters = {}
        yield trial.run(TrialStep("start", "without parameters", _REFUSALS))
        # A failed stop gets the node fenced, even though nothing is running.
        yield trial.run(TrialStep("stop", "without parameters", is_advice=True))


class _Trial:
    """The agent under an OCF conformance test, with its parameters and metadata."""

    def __init__(self, agent: AgentName, file: str, parameters: dict[str, str]) -> None:
        self.agent = agent
        self.file = file
        self.parameters = parameters
        self.metadata = AgentMetadata("", "", "", "", (), ())

    def run(self, step: TrialStep) -> TrialFinding:
        """Run a step and evaluate its result."""
        return self.evaluate(step, self.execute(step))

    def execute(self, step: TrialStep) -> LocalAgentResult:
        """Run a step's action with the timeout that the agent recommends."""
        limit_ms = _advised_ms(self.metadata, step.action)
        operation = Operation(UNNAMED, self.agent, step.action, step.interval_ms, limit_ms, self.parameters)
        return run_agent_locally(operation, self.file)

    def evaluate(self, step: TrialStep, ran: LocalAgentResult) -> TrialFinding:
        """Compare an action's exit code with the codes that the step accepts."""
        what = f"{step.action} {step.when}".strip()
        if ran.code in step.codes:
            return TrialFinding(what)
        expected = " or ".join(f"{code} ({CODE_WORDS[code]})" for code in step.codes)
        text = f"exit code {ran.code} ({CODE_WORDS.get(ran.code, 'unknown')}), expected {expected}"
        reason = ran.reason or ran.err.strip().rpartition("\n")[2]
        return TrialFinding(what, f"{text}: {reason}" if reason else text, step.is_advice)


def _advised_ms(metadata: AgentMetadata, action: str) -> int:
    """Return the agent's recommended timeout for an action, or the default."""
    advised = [dict(each.attributes).get("timeout") for each in metadata.actions if each.name == action]
    return interval_ms_or(advised[0] if advised else None, LIMIT_MS) or LIMIT_MS


def check_metadata(metadata: AgentMetadata, name: str) -> Iterator[TrialFinding]:
    """Check an agent's metadata for missing or inconsistent entries."""
    if metadata.name != name:
        yield TrialFinding("name in the meta-data", f"'{metadata.name}' does not match the file name '{name}'")
    actions = {action.name: dict(action.attributes) for action in metadata.actions}
    missing = [each for each in _NEEDED if each not in actions]
    yield TrialFinding("actions in the meta-data", f"{', '.join(missing)} missing" if missing else "")
    untimed = [each for each, attributes in actions.items() if "timeout" not in attributes]
    yield TrialFinding(
        "timeouts in the meta-data", f"no timeout for {', '.join(untimed)}" if untimed else "", is_advice=True
    )
    names = [parameter.name for parameter in metadata.parameters]
    twice = sorted({each for each in names if names.count(each) > 1})
    yield TrialFinding("parameters in the meta-data", f"{', '.join(twice)} described twice" if twice else "")
    silent = [each.name for each in metadata.parameters if not (each.short and each.long and each.kind)]
    silent += [] if metadata.short and metadata.long else ["the agent"]
    text = f"shortdesc, longdesc or type is missing for {', '.join(silent)}" if silent else ""
    yield TrialFinding("descriptions in the meta-data", text, is_advice=True)
