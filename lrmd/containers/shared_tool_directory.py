"""The host directory with tool wrappers and named pipes that each container mounts read-only.

Pipes work on a read-only mount, but the container cannot create files there, so the executor can trust every name. The
directory is in the state directory because /run is often mounted `noexec` and can be emptied while a container runs.
"""

import os
import shutil
from pathlib import Path

from ipc.bundle_mounts import INSIDE

TOOLS = (
    "attrd_updater", "cibadmin", "crm_attribute", "crm_failcount", "crm_master", "crm_mon", "crm_node", "crm_resource",
)  # fmt: skip
VARIABLES = ("OCF_RESOURCE_INSTANCE", "OCF_RESKEY_CRM_meta_container_attribute_target")
"""The only environment variables that are forwarded from the container to a tool."""
TOOLS_INSIDE = f"{INSIDE}/bin"
ASK, CALLS, NODE = "ask", "calls", "node"

_VALUES = " ".join(f'"${name}"' for name in VARIABLES)
_TOOL = rf"""#!/bin/sh
# Asks the host's executor to run the tool with this name. Standard input is read only if an option requires it.
tool=${{0##*/}}
away() {{ echo "$tool: $1" >&2; exit 102; }}
[ -w {INSIDE}/{ASK} ] || {{ echo "$tool: only root and the container's user may run cluster tools" >&2; exit 4; }}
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
away "the executor of this container's host gave no answer. Check whether the command took effect before you retry"
"""
_FIRST = f"""#!/bin/sh
# Keeps the container running. Pacekeeper does not need pacemaker-remoted, but an image that has it expects it to run.
for daemon in /usr/sbin/pacemaker-remoted /usr/sbin/pacemaker_remoted; do
    [ -x $daemon ] && exec $daemon
done
while read -r nothing <>{INSIDE}/never; do :; done
"""


def provide(directory: Path) -> None:
    """Create or update the host directory through which a container calls the cluster's tools.

    The directory and its named pipes are kept if they exist, because a running container may be using them.
    """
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
    """Delete the directory of a container that no longer exists."""
    shutil.rmtree(directory, ignore_errors=True)
