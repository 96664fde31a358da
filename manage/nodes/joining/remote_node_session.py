"""The inviting node's side of the join protocol for a remote node."""

from __future__ import annotations

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.joining.connection import JoinConnection
from manage.nodes.joining.inviting_node_session import NEXT_S
from manage.nodes.joining.messages import Admitted, Joined, LetIn, Machine, Running
from manage.nodes.joining.remote_node_admission import RemoteAdmission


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
