"""Resource agent that derives the node attribute #health-smart from the SMART status of drives.

It accepts the parameters of Pacemaker's HealthSMART agent.
"""

import re
import shutil
import sys

from ocf import agent
from ocf.agent import Agent, Call, Exit, Parameter, fail
from ocf.lib import call_timeouts, node_attributes
from ocf.lib.durations import seconds
from ocf.lib.missing_packages import fail_not_installed

_VERDICT = re.compile(r"^SMART (?:overall-health self-assessment test result|Health Status): (\S+)", re.MULTILINE)
_TEMPERATURE = re.compile(
    r"^(?:194(?: +\S+){8}|(?P<nvme>Temperature:)|(?P<scsi>Current Drive Temperature:)) +(?P<degrees>-?[0-9]+)",
    re.MULTILINE,
)
"""The temperature in smartctl's output for ATA, NVMe and SCSI drives."""
_NVME_LIMIT = re.compile(r"^Warning +Comp\. Temp\. Threshold: +([1-9][0-9]*)", re.MULTILINE)
_USUAL_NVME_LIMIT = 70
_FIRST_DRIVE = "/dev/sda"
_SCANNED = re.compile(r"^(/dev/\S+) -d (\S+)", re.MULTILINE)
_PLAUSIBLE = range(-127, 255)
"""Values outside this range, such as -128, 255 or 0 kelvin, stand for a missing sensor."""


def _drives(call: Call) -> list[list[str]]:
    """Return the arguments of smartctl that select each drive."""
    drives, kinds = (call.text("drives") or _FIRST_DRIVE).split(), call.text("devices").split()
    if not drives or not all(drive.startswith("/dev/") for drive in drives):
        fail(Exit.ARGS, f"parameter drives: {call.text('drives')!r} is not a list of paths in /dev")
    if not kinds:
        return [[drive] for drive in drives]
    if len(kinds) != len(drives):
        fail(Exit.ARGS, f"parameter devices: {call.text('devices')!r} must list exactly one type per drive")
    return [["-d", kind, drive] for kind, drive in zip(kinds, drives, strict=True)]


def _scan(call: Call) -> list[list[str]]:
    """Return the arguments of smartctl for every drive that it finds, unless the parameters select the drives."""
    if call.text("drives") or call.text("devices"):
        return []
    found = _SCANNED.findall(call_timeouts.run([call.text("smartctl"), "--scan"], call.limit_s / 4).output)
    # The scan guesses `scsi` for SATA drives too, and smartctl then omits their attributes.
    return [[drive] if kind == "scsi" else ["-d", kind, drive] for drive, kind in found]


def _validate(call: Call) -> None:
    _drives(call)
    seconds(call, "dampen")


def _colour(call: Call, report: str) -> str | None:
    """Return a drive's health according to smartctl's output, or None if the output has no status."""
    verdict, temperature = _VERDICT.search(report), _TEMPERATURE.search(report)
    if verdict is None:
        return None
    if verdict[1] not in ("PASSED", "OK"):
        return "red"
    if temperature is None:
        return "green"
    degrees, highest = int(temperature["degrees"]), call.number("temp_upper_limit")
    if degrees not in _PLAUSIBLE or (temperature["scsi"] and degrees == 0):  # RAID volumes and virtual disks report 0
        return "green"
    if temperature["nvme"] and not call.is_set("temp_upper_limit"):
        highest = int(limit[1]) if (limit := _NVME_LIMIT.search(report)) else _USUAL_NVME_LIMIT
    margin = min(degrees - call.number("temp_lower_limit"), highest - degrees)
    return "red" if margin < 0 else "yellow" if margin < call.number("temp_warning") else "green"


def _update(call: Call) -> Exit:
    program = call.text("smartctl")
    if shutil.which(program) is None:
        fail_not_installed(f"{program} is not installed", "smartmontools")
    scanned = _scan(call)
    reports = {
        " ".join(drive): call_timeouts.run([program, "-H", "-c", "-A", *drive], call.limit_s / 2)
        for drive in scanned or _drives(call)
    }
    colours = {drive: _colour(call, report.output) for drive, report in reports.items()}
    if scanned and any(colours.values()):  # A scan also finds devices without SMART, such as a BMC's virtual media.
        colours = {drive: colour for drive, colour in colours.items() if colour or reports[drive].code is None}
    # An unreadable drive must neither hide the failure of another drive, nor count as healthy.
    if worst := min(colours.values(), key=("red", None, "yellow", "green").index):
        node_attributes.publish(call, "#health-smart", worst, call.text("dampen"))
    for drive, colour in colours.items():
        report = reports[drive]
        if report.code is None:
            fail(Exit.GENERIC, f"smartctl timed out for {drive}")
        if colour is None:
            fail(Exit.NOT_INSTALLED, f"no SMART status for {drive}: {report.output.strip().rpartition(chr(10))[2]}")
    return Exit.OK


AGENT = Agent(
    name="HealthSMART",
    version="1.0",
    short="Node health from the SMART status of drives",
    long="Checks the self-assessment and temperature of each drive, and sets #health-smart to the worst result.\n"
    "Run it as a clone with allow-unhealthy-nodes=true, and set the cluster property node-health-strategy.",
    parameters=(
        node_attributes.state_parameter(),
        Parameter(
            "drives",
            "Drives",
            "Space-separated paths of the drives. By default, all drives that report a SMART status are checked.",
            reloadable=True,
        ),
        Parameter(
            "devices", "Device types", "One type for 'smartctl -d' per drive, separated by spaces.", reloadable=True
        ),
        Parameter(
            "temp_lower_limit",
            "Lowest temperature",
            "Degrees Celsius below which the node is red.",
            "integer",
            "0",
            reloadable=True,
        ),
        Parameter(
            "temp_upper_limit",
            "Highest temperature",
            "Degrees Celsius above which the node is red. If unset, NVMe drives use their own warning threshold.",
            "integer",
            "60",
            reloadable=True,
        ),
        Parameter(
            "temp_warning",
            "Warning margin",
            "The node is yellow if a temperature is closer to a limit than this number of degrees.",
            "integer",
            "5",
            reloadable=True,
        ),
        Parameter("smartctl", "Program", "The path of smartctl.", default="/usr/sbin/smartctl", reloadable=True),
        node_attributes.dampening_parameter("dampen", "5s"),
    ),
    actions=node_attributes.measuring_actions(10),
    handlers=node_attributes.measuring_handlers("HealthSMART", "state", _update),
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
