"""The background process in which a member waits for a new node. Its arguments are `SECONDS [NODE KIND]`.

It outlives `crm cluster add`, because the user may close the terminal before joining the other machine. Its only output
is one line with the port and the token.
"""

from __future__ import annotations

import sys
from typing import cast

from ipc import exit_codes
from ipc.files.descriptors import redirect_to_null
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure, format_os_error
from manage.nodes.joining.invitation import Kind
from manage.nodes.joining.listener import serve_invitation


def main(arguments: list[str]) -> int:
    """Wait until a node has joined or the invitation has expired, and return the exit code."""
    name, kind = "".join(arguments[1:2]), cast(Kind, "".join(arguments[2:3]) or "member")
    try:
        serve_invitation(NodeDirectories.from_environment(), float(arguments[0]), name, _announce_and_detach, kind)
    except Failure as error:
        sys.stderr.write(f"{error.text}\n")
        return error.rc
    except OSError as error:
        sys.stderr.write(
            f"{format_os_error(error)}"
            f"{': root privileges are required' if isinstance(error, PermissionError) else ''}\n"
        )
        return exit_codes.ERROR
    return 0


def _announce_and_detach(port: int, token: str) -> None:
    """Print the port and token, then detach from the caller's standard streams."""
    sys.stdout.write(f"{port} {token}\n")
    sys.stdout.flush()
    redirect_to_null(0, 1, 2)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
