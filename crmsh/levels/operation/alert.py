"""The `alert` level, which tests alert agents."""

from __future__ import annotations

import os
from datetime import datetime

from msgspec import Struct

from crmd.alerts.agent_runner import AlertRun, run, user
from crmd.alerts.configuration import AlertTarget, alerts
from crmd.alerts.environment import variables
from crmd.alerts.events import KINDS, OWN_KINDS, AlertEvent, Kind, example_event
from crmsh.levels.framework.command_framework import Command, CommandError, Completion, Level, ShellSession, commands
from ipc.access.secret_masking import masked_url
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from lrmd.agent_environment import base_environment
from manage.common.crm_syntax_errors import did_you_mean


class AlertDelivery(Struct, frozen=True):
    """One run of an alert agent."""

    path: str
    recipient: str
    problem: str
    """Empty if the agent succeeded."""
    took_ms: int
    output: str


class AlertDeliveries(Struct, frozen=True):
    """The runs of an alert agent, one for each recipient."""

    deliveries: list[AlertDelivery]


def test(session: ShellSession, arguments: list[str]) -> None:
    """Run an alert agent on this node with a sample event, once for each recipient."""
    known = alerts(session.backend.parsed())
    chosen = [alert for alert in known if alert.id == arguments[0]]
    if not chosen:
        names = list(dict.fromkeys(alert.id for alert in known))
        raise CommandError(f"no alert '{arguments[0]}' is configured and enabled{did_you_mean(arguments[0], names)}")
    given = arguments[1] if len(arguments) > 1 else ""
    kind = next((each for each in KINDS if given == each or (not given and each in chosen[0].kinds)), None)
    if kind is None:
        raise CommandError(f"unknown event type '{given}': expected {', '.join(KINDS)}{did_you_mean(given, KINDS)}")
    event = example_event(kind, local_node_name())
    if not chosen[0].wants(event) and kind not in chosen[0].kinds:
        session.warning(
            f"the cluster does not send {kind} events to '{chosen[0].id}': {_exclusion_reason(chosen[0], kind)}"
        )
    failed = [alert for number, alert in enumerate(chosen, 1) if not _deliver(session, alert, event, number)]
    if failed:
        raise CommandError(f"{len(failed)} of {len(chosen)} runs of '{chosen[0].id}' failed")


def _exclusion_reason(alert: AlertTarget, kind: Kind) -> str:
    if kind in OWN_KINDS:
        return f"they require the meta attribute {OWN_KINDS[kind]}=true"
    if alert.kinds.issubset(OWN_KINDS):  # a select clause always includes one of Pacemaker's event types
        only = " or ".join(f"{name}=only" for own, name in OWN_KINDS.items() if own in alert.kinds)
        return f"its meta attribute {only} excludes them"
    return "its select clause excludes them"


def _deliver(session: ShellSession, alert: AlertTarget, event: AlertEvent, number: int) -> bool:
    directories = NodeDirectories.from_environment()
    environment = base_environment(os.environ, directories, directories.run / "commands")
    told = variables(alert, event, number, datetime.now().astimezone())
    ended = run(AlertRun(number, alert.id, alert.path, alert.timeout_ms, environment | told))
    whom = f" for {masked_url(alert.recipient) or alert.recipient}" if alert.recipient else ""
    rights = f", run as {user()}" if user() else ""
    text = f"{alert.path}{whom}{rights}: {ended.problem or 'exit code 0'}, after {ended.took_ms} ms\n{ended.output}"
    delivery = AlertDelivery(alert.path, alert.recipient, ended.problem, ended.took_ms, ended.output)
    session.report(AlertDeliveries([delivery]), text, append=True)
    return not ended.problem


def _complete(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    if before:
        return [Completion(kind) for kind in KINDS] if len(before) == 1 else []
    return [Completion(name) for name in session.copy.names("alert")]


LEVEL = Level(
    name="alert",
    summary="test alert agents",
    commands=commands(
        Command("test", test, f"test ID [{'|'.join(KINDS)}]", "run an alert agent on this node with a sample event",
                minimum=1, maximum=2, complete=_complete, example="test mail fencing"),
    ),
)  # fmt: skip
