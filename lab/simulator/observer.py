"""The public interface for receiving the events of a simulated cluster."""

from __future__ import annotations

from collections.abc import Sequence

from crmd.events import Effect, Event, Scheduled
from crmd.messages import ClientReply
from ipc.log.record import Note
from lab.simulator.inspection import MachineView, ProcessView


class Observer:
    """Receives events from a simulated cluster. Append an instance to the cluster's `observers` list.

    Every method does nothing by default. Observers are called synchronously and in list order. An observer that draws
    from `World.rng` changes the course of the seed.
    """

    def on_log(self, process: ProcessView, note: Note) -> None:
        """Handle a daemon's log record."""

    def on_power(self, machine: MachineView, reason: str) -> None:
        """Handle a machine that was powered on, or powered off for the given reason."""

    def on_schedule(self, node: str, answer: Scheduled) -> None:
        """Handle a transition graph that a node's scheduler has computed."""

    def on_reply(self, node: str, client: int, reply: ClientReply) -> None:
        """Handle a controller's reply to a client."""

    def on_reset_assumed(self, node: str) -> None:
        """Handle a controller's conclusion that a node's watchdog has reset it."""

    def on_controller_start(self, node: str) -> None:
        """Handle the creation of a controller process, before it receives any event."""

    def on_controller_event(self, node: str, event: Event, effects: Sequence[Effect]) -> None:
        """Handle an event that a controller has processed, before its effects are performed."""
