"""Inspects and starts corosync-qnetd over ssh. The methods raise Failure.

Sources: corosync-qnetd(8), corosync-qnetd-tool(8), corosync-qnetd-certutil(8).
"""

from __future__ import annotations

import base64
import re
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import quote

from ipc import exit_codes
from ipc.system.linux_distribution import SETTINGS_DIRECTORIES
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import command_error_text
from manage.nodes.remote_execution.ssh_logins import Login, SshLogins

PORT_DEFAULT = 5403
_UNPRIVILEGED_PORT = 1024
_DATABASE = "/etc/corosync/qnetd/nssdb"
_RENAME = (
    "  For a new cluster, choose another name with -n.",
    "  In an existing cluster, change totem.cluster_name and restart all nodes.",
)
# The lock serialises clusters that are being set up at the same time.
_PROLOGUE = f"""\
set -e
command -v corosync-qnetd >/dev/null || {{ echo 'the package corosync-qnetd is not installed' >&2; exit 1; }}
exec 9</etc/corosync; flock 9
for directory in {" ".join(SETTINGS_DIRECTORIES)}; do
    [ ! -d "$directory" ] || settings=$directory/corosync-qnetd
    [ ! -e "$settings" ] || break
done
options=$([ ! -e "$settings" ] || . "$settings"; printf %s "$COROSYNC_QNETD_OPTIONS")
"""
_INITIALISE = f"[ -e {_DATABASE}/qnetd-cacert.crt ] || corosync-qnetd-certutil -i >/dev/null\n"
_START = """\
if ! corosync-qnetd-tool -s >/dev/null 2>&1; then
    [ -z "$1" ] || printf '\\nCOROSYNC_QNETD_OPTIONS="%s"\\n' "${options:+$options }-p $1" >>"$settings"
    systemctl enable --now corosync-qnetd
fi
"""
_OPEN_PORT = """\
if firewall-cmd -q --state 2>/dev/null; then
    firewall-cmd --add-port="$1/tcp"
    firewall-cmd --permanent --add-port="$1/tcp"
fi
"""
_SIGN = f"""\
request=$(mktemp); trap 'rm -f "$request"' EXIT; cat >"$request"
corosync-qnetd-certutil -s -c "$request" -n "$1" >/dev/null
base64 "{_DATABASE}/cluster-$1.crt"
"""
RESERVATIONS = "/run/pacekeeper-qnetd"
_RESERVED_MINUTES = 15
"""When the reservation of a killed command expires."""
_RESERVE = f"""\
mkdir -p "$1" && exec 9<"$1" && flock 9 || exit
find "$1" -mindepth 1 -mmin +{_RESERVED_MINUTES} -delete
mkdir "$2" || echo taken
"""


class QnetdServer:
    """The machine that runs corosync-qnetd. Other clusters may depend on it, so it is never restarted."""

    def __init__(self, logins: SshLogins, login: Login) -> None:
        self._logins, self._login = logins, login

    def why_no_login(self, *, prompt: bool) -> str:
        """Return the reason why ssh cannot log in, or an empty string if it can."""
        ran = self._logins.run(self._login, "true", prompt=prompt)
        return command_error_text(ran) if ran.code else ""

    def port(self, wanted: int = 0) -> int:
        """Return the port to use. Raise Failure if the server is set up for a port other than `wanted`."""
        actual = self._configured_port()
        if actual and wanted and actual != wanted:
            text = f"corosync-qnetd on {self._login.host} uses port {actual}, not {wanted}: use '--qnetd-port {actual}'"
            raise Failure(exit_codes.ERROR, text)
        if not actual and 0 < wanted < _UNPRIVILEGED_PORT:
            text = (
                f"corosync-qnetd cannot listen on the privileged port {wanted}: expected {_UNPRIVILEGED_PORT} to 65535"
            )
            raise Failure(exit_codes.ERROR, text)
        return actual or wanted or PORT_DEFAULT

    def require_unused(self, cluster: str) -> None:
        """Raise Failure if a cluster with this name is known to be connected."""
        if self._logins.run(self._login, 'corosync-qnetd-tool -l -c "$1"', cluster).out.strip():
            text = f"{self._login.host} already serves a cluster named '{cluster}', and would confuse the two"
            raise Failure(exit_codes.ERROR, text, _RENAME)

    @contextmanager
    def reserving(self, cluster: str) -> Iterator[None]:
        """Keep other clusters from taking an unused name while the `with` block connects this cluster."""
        path = f"{RESERVATIONS}/cluster-{quote(cluster, safe='', errors='surrogateescape')}"
        if self._logins.run(self._login, _RESERVE, RESERVATIONS, path).out:
            text = f"another command is already adding a cluster named '{cluster}' to {self._login.host}"
            release = f"  If that command was killed, run 'rmdir {shlex.quote(path)}' on {self._login.host}."
            raise Failure(exit_codes.ERROR, text, (*_RENAME, release))
        try:
            self.require_unused(cluster)
            yield
        finally:
            self._logins.run(self._login, 'rmdir "$1"', path)

    def start(self, port: int) -> None:
        """Enable and start corosync-qnetd unless it is running."""
        is_set = port == (self._configured_port() or PORT_DEFAULT)
        self._run("start corosync-qnetd", _INITIALISE + _START, "" if is_set else str(port))

    def open_port(self, port: int) -> bool:
        """Open a TCP port in firewalld. Return False if firewalld is not running."""
        return bool(self._run("configure firewalld", _OPEN_PORT, str(port)))

    def authority(self) -> str:
        """Return the server's CA certificate."""
        return self._run("read the CA certificate", f"{_INITIALISE}cat {_DATABASE}/qnetd-cacert.crt")

    def sign(self, cluster: str, request: bytes) -> bytes:
        """Return the certificate for a cluster's signing request."""
        return base64.b64decode(self._run("sign the certificate", _SIGN, cluster, given=request))

    def _configured_port(self) -> int:
        status = self._run("use corosync-qnetd", 'corosync-qnetd-tool -s 2>/dev/null || echo " $options"')
        found = re.search(r"(?:QNetd address:\s+\S*:| -p\s*)(\d+)", status)
        return int(found[1]) if found else 0

    def _run(self, purpose: str, script: str, *arguments: str, given: bytes = b"") -> str:
        return self._logins.output(self._login, purpose, _PROLOGUE + script, *arguments, given=given)
