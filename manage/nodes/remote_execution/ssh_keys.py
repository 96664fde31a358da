"""Exchanges public keys, so that root can use ssh between machines without a prompt. No private key is copied."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import NodeResult, require_success

RunScript = Callable[..., Sequence[NodeResult]]
"""Runs a shell script, followed by its arguments, as root on each machine."""

DIRECTORY = "~root/.ssh"
HOST_KEYS = "/etc/ssh/ssh_host_*_key.pub"
# A key with a passphrase is skipped. FIPS mode rejects Ed25519.
_PUBLISH = """
public() { [ -e "id_$1" ] && ssh-keygen -y -P '' -f "id_$1" </dev/null; }
create() { [ ! -e "id_$1" ] && [ ! -e "id_$1.pub" ] && ssh-keygen -q -t "$1" -N '' -f "id_$1" && public "$1"; }
pacekeeper node-name 2>/dev/null || uname -n
public ed25519 || public ecdsa || public rsa || create ed25519 || create ecdsa || create rsa
for file; do [ ! -e "$file" ] || cat "$file"; done
"""
# A key that is already listed keeps its restrictions, such as from= or command=.
_INSTALL = """
append() {
    if grep -sv '^[[:space:]]*#' "$1" | grep -qF -- "$2"; then return; fi
    [ ! -s "$1" ] || [ -z "$(tail -c1 "$1")" ] || echo >>"$1"
    printf '%s\\n' "$2$3" >>"$1"
}
while [ $# -gt 0 ]; do append "$1" "$2" "$3"; shift 3; done
if command -v restorecon >/dev/null; then restorecon -R .; fi
"""
_REVOKE = """
if grep -qs -- "$1" authorized_keys; then sed -i --follow-symlinks "/$1/d" authorized_keys; fi
"""
_COMMENT = " pacekeeper@"
"""Precedes the node name in an installed key, and distinguishes it from the keys that an administrator has added."""
_NAME = re.compile(r"\w[\w.-]*")
_KEY = re.compile(r"(?:ssh|ecdsa)-[\w-]+ [A-Za-z0-9+/=]+")


def exchange_keys(run: RunScript) -> None:
    """Give each machine the others' host keys and root keys, creating a root key where necessary. Raises Failure.

    Nothing is authorised unless every machine has supplied its keys.
    """
    entries: list[str] = []
    for ran in _checked(run, "read or create root's ssh key", f"set -- {HOST_KEYS}{_PUBLISH}"):
        name, *lines = ran.out.strip().split("\n")
        keys = [found[0] for line in lines if (found := _KEY.match(line))]
        if not (_NAME.fullmatch(name) and lines and _KEY.match(lines[0])):
            raise Failure(exit_codes.ERROR, f"{ran.node} returned an invalid host name or ssh key")
        entries += ["authorized_keys", keys[0], _COMMENT + name]
        for key in keys[1:]:
            entries += ["known_hosts", f"{name} {key}", ""]
    _checked(run, "install the ssh keys", _INSTALL, *entries)


def revoke_key(run: RunScript, node: str) -> Sequence[NodeResult]:
    """Delete the root key that `exchange_keys` has authorised for a node, and return each machine's result."""
    if not _NAME.fullmatch(node):
        return ()
    return run(f"cd {DIRECTORY} 2>/dev/null || exit 0{_REVOKE}", _COMMENT + node.replace(".", "[.]") + "$")


def _checked(run: RunScript, purpose: str, script: str, *arguments: str) -> Sequence[NodeResult]:
    results = run(f"set -e; umask 077; mkdir -p {DIRECTORY}; cd {DIRECTORY}\n{script}", *arguments)
    require_success(f"cannot {purpose}", results)
    return results
