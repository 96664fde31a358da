"""Creates, fetches and installs the configuration and key of booth, the ticket manager. Source: boothd(8)."""

from __future__ import annotations

import base64
import re
import secrets
from collections.abc import Iterable, Sequence
from pathlib import Path

from msgspec import Struct

from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import put_file, require_success, run_on
from manage.nodes.remote_execution.ssh_logins import Login, SshLogins

CONF, KEY = "/etc/booth/booth.conf", "/etc/booth/authkey"
UNIT = "booth@booth.service"
COMMAND_S = 120.0
_BYTES_MAX = 1 << 20
_DIFFERS = 66
_COMPARE = f'[ ! -e "$1" ] || [ "$(sha256sum <"$1")" = "$(sha256sum)" ] || exit {_DIFFERS}'
_TICKET = """\
ticket = "{}"
    expire = 600
    # A site that loses the ticket has this many seconds to stop its resources.
    acquire-after = {}
"""
_RENEWAL = "    renewal-freq = 120\n"
"""Allows for three lost renewals. Booth requires more than `timeout` times (`retries` + 1), which is 55 s."""
_ACQUIRE_AFTER_S = 180
"""Allows for slow fencing. With SBD and fencing delays, a fencing can take more than two minutes."""
_RELEASED_ACQUIRE_AFTER_S = (60, 180)


class BoothFiles(Struct, frozen=True):
    """The files that must be identical on all nodes of all sites, and on the arbitrator."""

    conf: bytes
    keys: dict[str, bytes]
    """The key by its path. Empty if booth does not use authentication."""

    def values(self, name: str) -> list[str]:
        """Return all values of a setting in booth.conf."""
        lines = (line.partition("#")[0].partition("=") for line in self.conf.decode(errors="replace").splitlines())
        return [value.strip().strip("\"'") for key, _, value in lines if key.strip() == name]

    @property
    def contents(self) -> dict[str, bytes]:
        """The content of each file, by path."""
        return {**self.keys, CONF: self.conf}


def create(sites: Iterable[str], arbitrators: Iterable[str], tickets: Sequence[str]) -> BoothFiles:
    """Return the files of a new geo cluster.

    An existing key is kept, because other sites may already use it. So is a configuration that an earlier release
    created from the same arguments.
    """
    settings = [("transport", "UDP"), ("port", "9929"), ("authfile", KEY)]
    settings += [*(("site", each) for each in sites), *(("arbitrator", each) for each in arbitrators)]
    text = "# This file must be the same on all nodes of all sites, and on the arbitrator. See boothd(8).\n"
    text += "".join(f'{name} = "{value}"\n' for name, value in settings)
    conf = (text + "".join(_TICKET.format(ticket, _ACQUIRE_AFTER_S) + _RENEWAL for ticket in tickets)).encode()
    released = [
        (text + "".join(_TICKET.format(ticket, wait) for ticket in tickets)).encode()
        for wait in _RELEASED_ACQUIRE_AFTER_S
    ]
    if Path(CONF).exists() and (existing := read_whole(CONF, _BYTES_MAX)) in released:
        conf = existing
    key = read_whole(KEY, _BYTES_MAX) if Path(KEY).exists() else secrets.token_urlsafe(45).encode()
    return BoothFiles(conf, {KEY: key})


def fetch(logins: SshLogins, login: Login) -> BoothFiles:
    """Read the files from another machine. Raises Failure."""

    def read(path: str) -> bytes:
        script = f'exec <"$1"; head -c {_BYTES_MAX + 1} | base64'
        content = base64.b64decode(logins.output(login, f"read {path}", script, path))
        if not 0 < len(content) <= _BYTES_MAX:
            raise Failure(exit_codes.CONFIG, f"{path} on {login.host} is empty or larger than {_BYTES_MAX >> 20} MiB")
        return content

    files = BoothFiles(read(CONF), {})
    if not files.values("site"):
        raise Failure(exit_codes.CONFIG, f"{CONF} on {login.host} lists no sites: expected 'site = ADDRESS' in UTF-8")
    for path in files.values("authfile")[-1:]:
        if not re.fullmatch(r"/etc/booth/\w[\w.-]*", path):
            text = f"{CONF} on {login.host}: authfile '{path}': expected a file in /etc/booth"
            raise Failure(exit_codes.CONFIG, text)
        files.keys[path] = read(path)
    return files


def conflicts(nodes: Sequence[str], files: BoothFiles) -> list[str]:
    """Return `NODE:PATH` for each existing file with different content. Raises Failure."""
    found = []
    for path, content in files.contents.items():
        results = run_on(nodes, ["sh", "-c", _COMPARE, "sh", path], COMMAND_S, content)
        require_success(f"cannot check {path}", [ran for ran in results if ran.code != _DIFFERS])
        found += [f"{ran.node}:{path}" for ran in results if ran.code]
    return found


def install(nodes: Sequence[str], files: BoothFiles) -> None:
    """Write the files on the given nodes. Raises Failure."""
    for path, content in files.contents.items():
        results = put_file(nodes, path, content, 0o644 if path == CONF else 0o600, COMMAND_S)
        require_success(f"cannot write {path}: fix the cause and repeat the command", results)
