"""One machine at the gate that is to be a remote node, from its first message until it is one or has left."""

from __future__ import annotations

from host.joining.connection import JoinConnection
from host.joining.messages import Admitted, Joined, LetIn, Machine, Running
from host.joining.remote_side import RemoteSide
from host.joining.visit import NEXT_S
from ipc import exit_codes
from manage.ground.failure import Failure


class RemoteVisit:
    """As `Visit`. The cluster is changed once, at the very end: so there is never anything to take back."""

    def __init__(self, cluster: RemoteSide, visitor: JoinConnection, machine: Machine) -> None:
        self._cluster = cluster
        self._visitor = visitor
        self._machine = machine
        self.is_member = False

    def run(self) -> None:
        """Answer what it asks. Raises Failure, OSError, ValueError."""
        self._visitor.answer(self._cluster.welcome(self._machine))
        self._expect(LetIn)
        self._visitor.answer(Admitted(self._cluster.files()))
        self._expect(Running)
        self._cluster.enter()
        self.is_member = True
        self._visitor.answer(Joined())

    def _expect(self, kind: type) -> None:
        heard = self._visitor.hear(NEXT_S)
        if not isinstance(heard, kind):
            raise Failure(exit_codes.PROTOCOL, f"it said {type(heard).__name__}, expected {kind.__name__}")
