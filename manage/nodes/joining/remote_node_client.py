"""The new machine's side of joining a cluster as a remote node."""

from __future__ import annotations

from collections.abc import Callable

from ipc.files.node_directories import NodeDirectories
from manage.nodes.joining import remoted_control
from manage.nodes.joining.config_file_transfer import JoinFiles
from manage.nodes.joining.connection import InviterConnection
from manage.nodes.joining.messages import Admitted, Joined, LetIn, RemoteOffer, Running


def join_as_remote(
    host: InviterConnection, offer: RemoteOffer, entrance: JoinFiles, tell: Callable[[str], None], standby: bool = False
) -> None:
    """Install the issued certificate and start the remote daemon. On error, undo all changes and re-raise."""
    directories = NodeDirectories.from_environment()
    ran_before = bool(remoted_control.running_pid(directories))
    if ran_before:
        tell("stopping this remote node; its services will move to other nodes")
        remoted_control.stop(directories)
    try:
        admitted = host.ask(LetIn((), standby=standby), Admitted)
        entrance.put([*admitted.files, *remoted_control.settings_for(offer.port)])
        tell(f"starting this remote node and checking that the cluster can reach its TCP port {offer.port}")
        remoted_control.start(directories)
        host.ask(Running(), Joined)
    except BaseException:
        remoted_control.stop(directories)
        entrance.roll_back()
        if ran_before:
            remoted_control.start(directories)
        raise
