"""The `pacekeeper console` command, which runs this node's web console in the foreground.

systemd runs it as `pacekeeper-console`. It keeps working while the cluster is down.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import pwd
import signal
import socket
import sys
from contextlib import suppress

from console.privileged.main_loop import PrivilegedProcess, log_note
from console.privileged.web_settings import WebSettings, path_of, peer_of, proxy_of
from crmd.remote_access.credential_files import UnusableFile
from ipc.access.user_groups import find_user
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.system.node_name import local_node_name

PORT = 7630
"""The default port, which is the same as Hawk's."""
USER, NOBODY = "pacekeeper-web", "nobody"


def main(arguments: list[str] | None = None) -> int:
    """Serve until SIGTERM; return the exit status."""
    parser = argparse.ArgumentParser(
        prog="pacekeeper console", description="Run this node's web console in the foreground."
    )
    parser.add_argument(
        "--port", type=int, default=PORT, help=f"TCP port to listen on; 0 selects a free port (default: {PORT})"
    )
    parser.add_argument("--address", default="", help="IP address to listen on (default: all addresses)")
    parser.add_argument(
        "--user", help=f"unprivileged account for the web server (default: {USER} if it exists, otherwise {NOBODY})"
    )
    parser.add_argument(
        "--behind", type=proxy_of, metavar="ADDRESS",
        help="IP address of a reverse proxy whose X-Forwarded headers are trusted",
    )  # fmt: skip
    parser.add_argument(
        "--at", type=path_of, metavar="/PATH", help="URL path under which the reverse proxy serves the console"
    )
    parser.add_argument(
        "--node", default=local_node_name(), help="name of this node in the cluster (default: the stored name)"
    )
    parser.add_argument(
        "--peer", type=peer_of, action="append", default=[], metavar="NODE=ADDRESS",
        help="IP address of another node's console, if its name does not resolve; can be repeated",
    )  # fmt: skip
    options = parser.parse_args(arguments)
    user = options.user or _usual_user()
    try:
        # Only root can switch to another account.
        account = pwd.getpwnam(user) if os.geteuid() == 0 else pwd.getpwuid(os.geteuid())
        listener = _listen(options.address, options.port)
        reached = options.behind or "", options.at or "", dict(options.peer)
        serving = WebSettings(account.pw_uid, account.pw_gid, options.node, *reached)
        privileged = PrivilegedProcess(NodeDirectories.from_environment(), listener, serving)
    except KeyError:
        return _refuse(
            f"there is no user '{user}': run 'crm console enable' to create {USER}, or choose another with --user"
        )
    except (OSError, OverflowError) as error:
        return _refuse(f"cannot listen on port {options.port}: {getattr(error, 'strerror', None) or error}")
    except UnusableFile as error:
        return _refuse(str(error))
    with suppress(KeyboardInterrupt):
        asyncio.run(_until_terminated(privileged))
    return 0


def _usual_user() -> str:
    """Return the console's service account, or `nobody` if it has not been created."""
    return USER if find_user(USER) else NOBODY


def _listen(address: str, port: int) -> socket.socket:
    if address or not socket.has_dualstack_ipv6():
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        return socket.create_server((address, port), family=family)
    return socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)


def _refuse(text: str) -> int:
    log_note(Note("error", "console.not_started", text))
    return 1


async def _until_terminated(privileged: PrivilegedProcess) -> None:
    task = asyncio.create_task(privileged.run())
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    with suppress(asyncio.CancelledError):
        await task


if __name__ == "__main__":
    sys.exit(main())
