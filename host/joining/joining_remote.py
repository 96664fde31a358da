"""The new machine's side of joining a cluster as a remote node."""

from __future__ import annotations

from collections.abc import Callable

from host.joining import remote_service
from host.joining.connection import InviterConnection
from host.joining.messages import Admitted, Joined, LetIn, RemoteOffer, Running
from host.joining.node_files import JoinFiles
from ipc.directories import NodeDirectories


def join_as_remote(
    host: InviterConnection, offer: RemoteOffer, entrance: JoinFiles, tell: Callable[[str], None]
) -> None:
    """Install the issued certificate and start the remote daemon. On error, undo all changes and re-raise."""
    directories = NodeDirectories.from_environment()
    ran_before = bool(remote_service.process(directories))
    if ran_before:
        tell("stopping this remote node; its services will move to other nodes")
        remote_service.stop(directories)
    try:
        admitted = host.ask(LetIn(()), Admitted)
        entrance.put([*admitted.files, *remote_service.settings_for(offer.port)])
        tell(f"starting this remote node and checking that the cluster can reach its TCP port {offer.port}")
        remote_service.start(directories)
        host.ask(Running(), Joined)
    except BaseException:
        remote_service.stop(directories)
        entrance.roll_back()
        if ran_before:
            remote_service.start(directories)
        raise
