"""The inviting node's side of the join protocol for a remote node."""

from __future__ import annotations

from host.joining.connection import JoinConnection
from host.joining.inviting_node_session import NEXT_S
from host.joining.messages import Admitted, Joined, LetIn, Machine, Running
from host.joining.remote_node_admission import RemoteAdmission
from ipc import exit_codes
from ipc.tool_error import Failure


class RemoteJoinSession:
    """One join attempt by a remote node. The cluster is changed only in the last step, so no rollback is needed."""

    def __init__(self, cluster: RemoteAdmission, visitor: JoinConnection, machine: Machine) -> None:
        self._cluster = cluster
        self._visitor = visitor
        self._machine = machine
        self.is_member = False

    def run(self) -> None:
        """Handle the machine's requests until it has joined. Raises Failure, OSError and ValueError."""
        self._visitor.answer(self._cluster.welcome(self._machine))
        request = self._expect(LetIn)
        self._visitor.answer(Admitted(self._cluster.files()))
        self._expect(Running)
        self._cluster.enter(request.standby)
        self.is_member = True
        self._visitor.answer(Joined())

    def _expect[Message](self, kind: type[Message]) -> Message:
        heard = self._visitor.receive(NEXT_S)
        if not isinstance(heard, kind):
            raise Failure(
                exit_codes.PROTOCOL,
                f"unexpected message {type(heard).__name__} from the joining node; expected {kind.__name__}",
            )
        return heard
