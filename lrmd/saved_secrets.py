"""Saves the secret parameter values with which a resource was started, so that it is stopped with the same values.

A secret's file can change or be deleted while the resource runs. The values are therefore copied to the protected run
directory for as long as the resource may be active. They never appear in results, logs or messages.
"""

import msgspec

from ipc.access.secret_files import MARK
from lrmd.agent_finder import AgentFinder
from lrmd.events import NoteOperation, SavedResource
from lrmd.messages import Operation
from lrmd.saved_state_files import RunDirectory, SecretValues


class SavedSecrets:
    """Keeps the secret parameter values with which the active resources were started.

    Each resource's values are identified by the id of the call that used them (`StartParameters.call_id`).
    """

    def __init__(self, finder: AgentFinder, directory: RunDirectory) -> None:
        self._finder = finder
        self._directory = directory
        self._kept: dict[str, SecretValues] = {}
        """The values saved in the run directory, keyed by resource."""
        self._wanted: dict[str, int] = {}
        """Maps each resource to the id of the call whose values it runs with."""
        self._given: dict[int, dict[str, str]] = {}
        """The values passed to running agents, keyed by call id."""

    def load(self) -> None:
        """Load the secret parameter values that the previous executor saved."""
        self._kept = {each.resource: each for each in self._directory.load_values()}
        self._wanted = {each.resource: each.call_id for each in self._kept.values()}

    def fill(self, note: NoteOperation, operation: Operation, since: int) -> Operation:
        """Return the operation with the values of its secret parameters filled in.

        If values were saved when the call `since` started the resource, use those. Otherwise read the current values.
        Raise `SecretMissing` if a value is unavailable.
        """
        marked = [name for name, value in operation.parameters.items() if value == MARK]
        if not marked:
            return operation
        kept = self._kept.get(operation.resource)
        values = kept.values if kept is not None and kept.call_id == since else {}
        known = {name: values[name] for name in marked if name in values}
        parameters = {**operation.parameters, **known}
        filled = self._finder.with_secrets(msgspec.structs.replace(operation, parameters=parameters))
        if operation.resource:
            self._given[note.call_id] = {name: filled.parameters[name] for name in marked}
            self._keep(operation.resource)
        return filled

    def values_of(self, note: NoteOperation) -> list[str]:
        """Return the secret values that a running operation may have received, also from a previous executor."""
        kept = self._kept.get(note.operation.resource)
        return [*self._given.get(note.call_id, {}).values(), *(kept.values.values() if kept is not None else ())]

    def saved(self, record: SavedResource) -> None:
        """Keep a resource's saved secrets in step with its saved state, `record`.

        Save the secret values with which the resource was started, or delete them if the record no longer refers to
        that start.
        """
        started = record.started
        if started is None or MARK not in started.parameters.values():
            self.dropped(record.resource)
            return
        self._wanted[record.resource] = started.call_id
        self._keep(record.resource)

    def dropped(self, resource: str) -> None:
        """Delete the saved secret values of a resource."""
        self._wanted.pop(resource, None)
        if self._kept.pop(resource, None) is not None:
            self._directory.drop_values(resource)

    def ended(self, note: NoteOperation) -> None:
        """Discard the secret parameter values of a finished operation from memory, after its result was saved."""
        self._given.pop(note.call_id, None)

    def _keep(self, resource: str) -> None:
        call_id = self._wanted.get(resource, 0)
        values = self._given.get(call_id)
        if values is not None:
            self._kept[resource] = SecretValues(resource, call_id, values)
            self._directory.save_values(self._kept[resource])
