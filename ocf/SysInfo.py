"""Resource agent that stores the node's processors, memory and free disk space in node attributes.

It accepts the parameters of Pacemaker's SysInfo agent.
"""

import os
import re
import sys
from pathlib import Path

from ipc.text.integer_parsing import is_number
from ocf import agent
from ocf.agent import Agent, Call, Exit, Parameter, fail
from ocf.lib import call_timeouts, node_attributes
from ocf.lib.durations import seconds
from ocf.state_file import read_state

_UNITS = {unit: 1 << 10 * power for power, unit in enumerate("BKMGTP")}
_SIZE = re.compile(r"([0-9]{1,20}(?:\.[0-9]+)?)(?:([BKMGTP])I?B?)?")
_MEMORY = {"ram_total": "MemTotal", "ram_free": "MemAvailable", "free_swap": "SwapFree"}
_MEMORY_STEP_MIB = 50
"""Memory is rounded up to this step, because each changed attribute causes a scheduler run."""


def _unit(call: Call) -> int:
    unit = call.text("disk_unit")
    if unit.upper() not in _UNITS:
        fail(Exit.NOT_CONFIGURED, f"parameter disk_unit: {unit!r} is not one of {', '.join(_UNITS)}")
    return _UNITS[unit.upper()]


def _minimum_bytes(call: Call) -> float | None:
    if not (text := call.text("min_disk_free")):
        return None
    if (size := _SIZE.fullmatch(text.upper())) is None:
        fail(Exit.NOT_CONFIGURED, f"parameter min_disk_free: {text!r} is not a size such as 500M or 2G")
    return float(size[1]) * (_UNITS[size[2]] if size[2] else _unit(call))


def _disks(call: Call) -> list[str]:
    return ["/", *call.text("disks").split()]


def _attribute_of(disk: str) -> str:
    return f"{disk.lstrip('/').replace('/', '_') or 'root'}_free"


def _validate(call: Call) -> None:
    _unit(call)
    _minimum_bytes(call)
    seconds(call, "delay")
    for disk in _disks(call):
        node_attributes.require_name(_attribute_of(disk), "disks")


def _free_bytes(call: Call, disk: str) -> int | None:
    """Return the free space for a directory or device, or None if it is not available on this node."""
    done = call_timeouts.run(["df", "--output=avail", "--block-size=1", "--", disk], call.limit_s / 4)
    if done.code is None:
        fail(Exit.GENERIC, f"cannot read the free space of {disk}: df timed out")
    if done.code or not is_number(free := done.output.split()[-1]):
        sys.stderr.write(f"cannot read the free space of {disk}: {done.output.strip()}\n")
        return None
    return int(free)


def _fields(path: str) -> dict[str, str]:
    """Return the first value of each name in a file of `name: value` lines."""
    rows = (line.partition(":") for line in reversed((read_state(Path(path)) or "").splitlines()))
    return {name.strip(): value.strip() for name, _, value in rows}


def _machine() -> dict[str, str]:
    system, cpu, memory = os.uname(), _fields("/proc/cpuinfo"), _fields("/proc/meminfo")
    mebibytes = {name: int(memory[field].split()[0]) // 1024 for name, field in _MEMORY.items()}
    return {
        "arch": system.machine,
        "os": f"{system.sysname}-{system.release}",
        "cpu_info": cpu.get("model name", ""),
        "cpu_speed": cpu.get("bogomips", ""),
        "cpu_cores": str(os.sysconf("SC_NPROCESSORS_ONLN")),
        "cpu_load": f"{os.getloadavg()[1]:.2f}",
        **{name: str(size + -size % _MEMORY_STEP_MIB) for name, size in mebibytes.items()},
    }


def _update(call: Call) -> Exit:
    free = {disk: size for disk in _disks(call) if (size := _free_bytes(call, disk)) is not None}
    if "/" not in free:
        fail(Exit.GENERIC, "cannot read the free space of the root filesystem with df")
    minimum = _minimum_bytes(call)
    values = {"#health_disk": "red" if minimum is not None and min(free.values()) <= minimum else "green"}
    values |= {_attribute_of(disk): str(size // _unit(call)) for disk, size in free.items()} | _machine()
    for name, value in values.items():
        if value:
            node_attributes.publish(call, name, value, call.text("delay"))
    return Exit.OK


AGENT = Agent(
    name="SysInfo",
    version="1.0",
    short="System information and free disk space",
    long="Sets the node attributes arch, os, cpu_info, cpu_speed, cpu_cores, cpu_load (over five minutes), ram_total,\n"
    "ram_free and free_swap (in MiB), root_free (in disk_unit) and #health_disk.\n"
    "Run it as a clone with allow-unhealthy-nodes=true, and set the cluster property node-health-strategy.",
    parameters=(
        node_attributes.state_parameter("pidfile"),
        node_attributes.dampening_parameter("delay", "0s"),
        Parameter(
            "disks",
            "Further filesystems",
            "Space-separated directories or devices to check besides /. For /var/log, the agent sets var_log_free.",
            reloadable=True,
        ),
        Parameter("disk_unit", "Unit of free space", "One of B, K, M, G, T and P.", default="G", reloadable=True),
        Parameter(
            "min_disk_free",
            "Minimum free space",
            "#health_disk is red unless each filesystem has more free space than this. The default unit is disk_unit.",
            reloadable=True,
        ),
    ),
    actions=node_attributes.measuring_actions(20, interval_s=60),
    handlers=node_attributes.measuring_handlers("SysInfo", "pidfile", _update),
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
