"""The directory that a host keeps for one container, which has it mounted read-only.

Pipes work on such a mount, and nothing can be put there from inside: so the executor may trust every name in it.
It is in the state directory, since /run is often mounted `noexec`, and may be emptied while a container goes on.
"""

import os
import shutil
from pathlib import Path

from ipc.bundle_mounts import INSIDE

TOOLS = (
    "attrd_updater", "cibadmin", "crm_attribute", "crm_failcount", "crm_master", "crm_mon", "crm_node", "crm_resource",
)  # fmt: skip
VARIABLES = ("OCF_RESOURCE_INSTANCE", "OCF_RESKEY_CRM_meta_container_attribute_target")
"""All that a tool takes from its caller's environment."""
TOOLS_INSIDE = f"{INSIDE}/bin"
ASK, CALLS, NODE = "ask", "calls", "node"

_VALUES = " ".join(f'"${name}"' for name in VARIABLES)
_TOOL = rf"""#!/bin/sh
# Has the host's executor run the tool of this name. Standard input is left alone unless an option asks for it.
tool=${{0##*/}}
away() {{ echo "$tool: $1" >&2; exit 102; }}
[ -w {INSIDE}/{ASK} ] || {{ echo "$tool: only root and the container's user may ask the cluster" >&2; exit 4; }}
read -r id </proc/sys/kernel/random/uuid
call={INSIDE}/{CALLS}/$$-$id
exec 3<>{INSIDE}/{ASK}
echo "$$-$id" >&3
tries=0
until [ -p "$call.answer" ]; do
    tries=$((tries + 1))
    [ $tries -lt 200 ] || sleep 0.01 2>/dev/null || {{ sleep 1; tries=$((tries + 99)); }}
    [ $tries -lt 1200 ] || away "the executor of this container's host does not answer"
done
exec 3>&- 4<"$call.answer"
{{
    printf '%s\000' "$tool" {_VALUES} $# "$@"
    case "$tool $* " in cibadmin*" -p "* | cibadmin*" --xml-pipe "*) cat ;; esac
}} >"$call.words"
eval "$(cat <&4)"
away "the executor of this container's host gave no answer; look whether the tool has done its work"
"""
_FIRST = f"""#!/bin/sh
# Keeps the container alive. The cluster has no use for the daemon, but an image that has it was made to run it.
for daemon in /usr/sbin/pacemaker-remoted /usr/sbin/pacemaker_remoted; do
    [ -x $daemon ] && exec $daemon
done
while read -r nothing <>{INSIDE}/never; do :; done
"""


def provide(directory: Path) -> None:
    """Make what is missing; a container that runs already keeps its mount and its pipes. Raises OSError."""
    directory.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    for place, mode in ((".", 0o755), ("bin", 0o755), ("ocf", 0o755), (CALLS, 0o711)):
        (directory / place).mkdir(exist_ok=True)
        (directory / place).chmod(mode)
    for name, text in (("first", _FIRST), *((f"bin/{tool}", _TOOL) for tool in TOOLS)):
        new = directory / "new"
        new.write_text(text)
        new.chmod(0o755)
        new.replace(directory / name)
    for name, mode in ((ASK, 0o600), ("never", 0o666)):
        if not (directory / name).exists():
            os.mkfifo(directory / name)
            (directory / name).chmod(mode)


def remove(directory: Path) -> None:
    """The container is gone."""
    shutil.rmtree(directory, ignore_errors=True)
