"""The environment and the standard input of an agent."""

import contextlib
import os
import sys
from collections.abc import Mapping
from pathlib import Path

from ipc.files.node_directories import NodeDirectories
from ipc.log.rotation import OUTPUT_VARIABLE
from ipc.text.control_characters import printable
from ipc.text.integer_parsing import is_number
from lrmd.messages import Operation

EXIT_REASON_PREFIX = "ocf-exit-reason:"
DEFAULT_OCF_ROOT = "/usr/lib/ocf"
FEATURE_SET = "3.20.5"
"""The feature set passed to agents if the request has none. It matches the CIB's."""
DEFAULT_STATE_DIRECTORY = "/run/resource-agents"

SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_NOT_INHERITED = ("PYTHON", "LD_")
_UNPREFIXED = {"OCF_CHECK_LEVEL": "OCF_CHECK_LEVEL", "trace_ra": "OCF_TRACE_RA", "trace_file": "OCF_TRACE_FILE"}
"""Parameters that agents receive under a name without the `OCF_RESKEY_` prefix."""
_NOT_FOR_DEVICES = frozenset({"provides", "crm_feature_set", "stonith-timeout", "action"})
"""Attributes of a stonith resource that the cluster uses itself and does not pass to the fence agent."""


def base_environment(environ: Mapping[str, str], directories: NodeDirectories, commands: Path) -> dict[str, str]:
    """Return the environment common to all agents.

    It is the executor's environment without the variables for Python and the dynamic loader. `commands` is a directory
    that contains only Pacekeeper's commands. It is put first in PATH, so that agents find `crm_attribute` but not
    Pacekeeper's private Python. HA_SBIN_DIR is set to the same directory, because agents also locate tools through that
    variable.
    """
    kept = {
        name: value
        for name, value in environ.items()
        if not name.startswith(_NOT_INHERITED)
        and name not in ("VIRTUAL_ENV", "NOTIFY_SOCKET", "LISTEN_FDS", OUTPUT_VARIABLE)
    }
    own_bin = str(Path(sys.prefix) / "bin") if sys.prefix != sys.base_prefix else ""
    inherited = [part for part in kept.get("PATH", "").split(":") if part and part != own_bin]
    system = [part for part in SYSTEM_PATH.split(":") if part not in inherited]
    kept["PATH"] = ":".join([str(commands), *inherited, *system])
    kept["HA_SBIN_DIR"] = str(commands)
    kept.update(directories.environment())
    if directories.run != NodeDirectories.from_environment({}).run and "HA_RSCTMP" not in environ:
        # several nodes on one machine must not share the agents' state files
        kept["HA_RSCTMP"] = str(directories.run / "resource-agents")
    return kept


def provide_state_directory(environment: Mapping[str, str]) -> None:
    """Create the directory for agents' state files, which many agents expect to exist.

    A permission error is ignored. Agents that need the directory report it themselves.
    """
    with contextlib.suppress(PermissionError):
        directory = Path(environment.get("HA_RSCTMP") or DEFAULT_STATE_DIRECTORY)
        directory.mkdir(mode=0o1755, parents=True, exist_ok=True)


def ocf_environment(operation: Operation, ocf_root: str = DEFAULT_OCF_ROOT) -> dict[str, str]:
    """Return the OCF environment variables for an operation, including Pacemaker's CRM_meta_* variables."""
    variables = {
        "OCF_ROOT": ocf_root,
        "OCF_RA_VERSION_MAJOR": "1",
        "OCF_RA_VERSION_MINOR": "1",
        "OCF_RESOURCE_INSTANCE": operation.resource,
        "OCF_RESOURCE_TYPE": operation.agent.type,
        "OCF_RESOURCE_PROVIDER": operation.agent.provider,
        "OCF_EXIT_REASON_PREFIX": EXIT_REASON_PREFIX,
        "OCF_RESKEY_crm_feature_set": FEATURE_SET,
        "OCF_RESKEY_CRM_meta_name": operation.action,
        "OCF_RESKEY_CRM_meta_interval": str(operation.interval_ms),
        "OCF_RESKEY_CRM_meta_timeout": str(operation.timeout_ms),
    }
    for name, value in operation.parameters.items():
        if name in _UNPREFIXED:
            variables[_UNPREFIXED[name]] = value
        if name != "OCF_CHECK_LEVEL":
            variables[f"OCF_RESKEY_{name}"] = value
    for name, value in operation.meta.items():
        variables[f"OCF_RESKEY_{name.replace('-', '_')}"] = value
    return variables


def positional_arguments(parameters: Mapping[str, str]) -> list[str]:
    """Return the arguments of a Heartbeat version 1 script: the parameters named 1, 2 and so on, in order.

    Gaps in the numbering are skipped, as in Heartbeat and Pacemaker 1.1.
    """
    numbers = [name for name in parameters if is_number(name) and not name.startswith("0")]
    return [parameters[name] for name in sorted(numbers, key=lambda name: (len(name), name))]


def device_input(action: str, parameters: Mapping[str, str]) -> bytes:
    """Return a fence agent's standard input: the action and the options, one per line."""
    lines = [f"action={action}", *(f"{name}={value}" for name, value in device_parameters(parameters).items())]
    return "".join(f"{line}\n" for line in lines if "\n" not in line).encode()


def device_parameters(parameters: Mapping[str, str]) -> dict[str, str]:
    """Return the parameters to pass to a fence agent, without those that the cluster uses itself."""
    return {
        name: value
        for name, value in parameters.items()
        if name not in _NOT_FOR_DEVICES and not name.startswith(("pcmk_", "CRM_meta_"))
    }


def exit_reason(errors: str) -> str:
    """Return the last exit reason in an agent's standard error, or an empty string."""
    reasons = [line for line in errors.splitlines() if line.startswith(EXIT_REASON_PREFIX)]
    return printable(reasons[-1].removeprefix(EXIT_REASON_PREFIX).strip()) if reasons else ""


def inherited() -> dict[str, str]:
    """The process's own environment, as a plain mapping."""
    return dict(os.environ)
