"""Resource agent that stores the state of a script, interface, process or file in a node attribute.

The agent does not start or stop the tracked object, and a failed check does not fail the resource. Location rules act
on the attribute.
"""

import fcntl
import grp
import os
import pwd
import re
import shlex
import socket
import struct
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path

from ocf import agent, processes
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import iproute
from ocf.lib.cluster_tools import call_tool
from ocf.lib.command_check import command_problem
from ocf.lib.program_output import start_detached
from ocf.lib.script_security import DEFAULT_USER, command_test
from ocf.state_file import read_state, write_state

_TOOL = "attrd_updater"
_KINDS = ("script", "interface", "process", "file")
_ATTRIBUTE = re.compile(r"[^\s\"'<>&-][^\s\"'<>&]*")
_NODE_CONTROLS = ("standby", "maintenance", "terminate", "shutdown")
_REFRESH_S = 60
"""The interval for rewriting an unchanged attribute, in case it was deleted. Writing costs far more than a check."""
_NAME_BYTES = 15
_SIOCGIFFLAGS, _UP_AND_RUNNING = 0x8913, 0x41
_MATCHES = ("", "exact", "partial", "initial")


@dataclass(frozen=True, slots=True)
class _CheckState:
    value: int
    against: int
    """The number of consecutive checks that have contradicted `value`."""
    told_at: float
    """The monotonic time at which the attribute was last written. Negative if the cluster does not have the value."""


# Each check returns a description of the problem, or "" on success.


def _script(call: Call) -> str:
    try:
        user = pwd.getpwnam(call.text("user")) if call.text("user") else _default_user()
        group = grp.getgrnam(call.text("group")).gr_gid if call.text("group") else None
    except KeyError as error:
        return f"there is no such user or group: {error}"
    return command_problem(shlex.split(call.text("script")), call.number("timeout"), user, group)


def _default_user() -> pwd.struct_passwd:
    try:
        return pwd.getpwnam(DEFAULT_USER)
    except KeyError:
        return pwd.getpwuid(os.geteuid())


def _interface(call: Call) -> str:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asking:
        try:
            answer = fcntl.ioctl(asking, _SIOCGIFFLAGS, struct.pack("16s24x", call.text("interface").encode()))
        except OSError:
            return "there is no such interface"
    if struct.unpack_from("H", answer, 16)[0] & _UP_AND_RUNNING != _UP_AND_RUNNING:
        return "the link is down"
    if not (version := call.text("ip_version")):
        return ""
    listing = iproute.ip(f"-{version}", "-oneline", "address", "show", "dev", call.text("interface")).output
    own = set(re.findall(r" inet6? ([^\s/]+)", listing)) - set(call.text("virtual_ips").split())
    return "" if own else f"the interface has no IPv{version} address of its own"


def _process(call: Call) -> str:
    wanted = shlex.split(call.text("process"))
    count = sum(_is_wanted(call, int(name), wanted) for name in os.listdir("/proc") if name.isdecimal())
    most = call.number("quorum_max") if call.text("quorum_max") else count
    return "" if call.number("quorum") <= count <= most else f"matching processes: {count}"


def _is_wanted(call: Call, pid: int, wanted: list[str]) -> bool:
    how = call.text("param_match")
    try:
        if how or len(wanted) > 1 or call.flag("full_command"):
            words = os.fsdecode(Path(f"/proc/{pid}/cmdline").read_bytes()).removesuffix("\0").split("\0")
            matches = _is_command(words, wanted, how)
        else:
            matches = Path(f"/proc/{pid}/comm").read_bytes().rstrip(b"\n") == os.fsencode(wanted[0])[:_NAME_BYTES]
    except OSError:
        return False
    return matches and processes.process(pid) is not None


def _is_command(words: list[str], wanted: list[str], how: str) -> bool:
    if len(wanted) == 1:
        return words == wanted if how else words[0] == wanted[0]
    if how == "initial":
        return "\0".join(words).startswith("\0".join(wanted))
    return (words[: len(wanted)] if how == "partial" else words) == wanted


def _number_in_file(call: Call) -> int:
    try:
        with open(call.text("file"), "rb") as file:
            found = re.match(rb"\s*([-+]?\d{1,10})", file.read(128))
    except OSError:
        return call.number("missing")
    return int(found[1]) if found else 0


# Agent actions


def _run_check(call: Call, before: _CheckState | None) -> _CheckState:
    if call.text("file"):
        value, wrong, needed = _number_in_file(call) * call.number("multiplier"), "", 1
    else:
        wrong = (_script if call.text("script") else _interface if call.text("interface") else _process)(call)
        value, needed = int(not wrong), call.number("fall" if wrong else "rise")
    if before is not None and value == before.value:
        return replace(before, against=0)
    if before is not None and before.against + 1 < needed:
        return replace(before, against=before.against + 1)
    # Do not log the script's arguments, which may contain a password.
    what = shlex.split(call.text("script"))[0] if call.text("script") else next(filter(None, map(call.text, _KINDS)))
    sys.stderr.write(f"{call.text('name')} is {value}: {what}{f': {wrong}' if wrong else ''}\n")
    return _CheckState(value, 0, -1)


def _publish(call: Call, memory: _CheckState) -> Exit:
    """Publish the health check's result as a node attribute if an update is due, and save the check's state.

    A failed update is retried by the next monitor.
    """
    _save(call, memory)
    if memory.told_at < 0 or time.monotonic() - memory.told_at > _REFRESH_S:
        for program in call.text("on_update").split():
            start_detached(program)
        if wrong := call_tool(_TOOL, "--name", call.text("name"), f"--update={memory.value}"):
            sys.stderr.write(f"{wrong}\n")
        _save(call, replace(memory, told_at=-1 if wrong else time.monotonic()))
    return Exit.OK


def _save(call: Call, memory: _CheckState) -> None:
    """Replace the state file atomically. The notify programs of keepalived imports read its first word."""
    draft = _state(call).with_suffix(".new")
    write_state(draft, f"{memory.value} {memory.against} {memory.told_at}\n")
    draft.replace(_state(call))


def _state(call: Call) -> Path:
    return call.state_directory / f"track-{call.instance}.state"


def _parse_state(text: str) -> _CheckState | None:
    try:
        value, against, told_at = text.split()
        return _CheckState(int(value), int(against), float(told_at))
    except ValueError:
        return None


def _validate(call: Call) -> None:
    if not _ATTRIBUTE.fullmatch(call.text("name")):
        fail(Exit.NOT_CONFIGURED, f"parameter name: {call.text('name')!r} is not a valid attribute name")
    if sum(bool(call.text(kind).strip()) for kind in _KINDS) != 1:
        fail(Exit.NOT_CONFIGURED, f"exactly one of the parameters {', '.join(_KINDS)} is expected")
    for name in ("script", "process"):
        try:
            shlex.split(call.text(name))
        except ValueError as error:
            fail(Exit.NOT_CONFIGURED, f"parameter {name}: {call.text(name)!r}: {error}")
    for name in ("rise", "fall", "timeout"):
        if call.number(name) < 1:
            fail(Exit.NOT_CONFIGURED, f"parameter {name}: {call.text(name)!r} is less than 1")
    if call.text("ip_version") not in ("", "4", "6"):
        fail(Exit.NOT_CONFIGURED, f"parameter ip_version: {call.text('ip_version')!r} is neither 4 nor 6")
    if call.text("param_match") not in _MATCHES:
        fail(
            Exit.NOT_CONFIGURED, f"parameter param_match: {call.text('param_match')!r} is not exact, partial or initial"
        )


def _validate_all(call: Call) -> Exit:
    """Reject reserved attribute names. A start accepts them, so that an upgrade does not stop existing resources."""
    if call.text("name") in _NODE_CONTROLS:
        fail(Exit.NOT_CONFIGURED, f"parameter name: {call.text('name')!r} controls the whole node. Choose another name")
    return Exit.OK


def _require_safe_script(call: Call) -> None:
    account = [call.text("user") or _default_user().pw_name, *call.text("group").split()]
    words = shlex.split(call.text("script"))
    if words and command_problem(command_test(words, account), call.number("timeout") + 5, pwd.getpwuid(os.geteuid())):
        fail(
            Exit.PERMISSION,
            f"{words[0]} would run as root, but other users can modify it: "
            "make the script and its directories writable only by root",
        )


def _start(call: Call) -> Exit:
    if call.flag("script_security"):
        _require_safe_script(call)
    return _publish(call, _run_check(call, _CheckState(0, 0, -1) if call.flag("init_fail") else None))


def _stop(call: Call) -> Exit:
    _state(call).unlink(missing_ok=True)
    name = call.text("name")
    if _ATTRIBUTE.fullmatch(name) and (wrong := call_tool(_TOOL, "--name", name, "--delete")):
        sys.stderr.write(f"{wrong}\n")  # the attribute is deleted anyway when the node leaves the cluster
    return Exit.OK


def _monitor(call: Call) -> Exit:
    text = read_state(_state(call))
    if text is None:
        return Exit.NOT_RUNNING
    before = _parse_state(text)
    if not call.is_probe:
        return _publish(call, _run_check(call, before))
    # A node that rejoins has lost its attributes. The scheduler run after this probe needs them.
    return Exit.OK if before is None else _publish(call, replace(before, told_at=-1))


AGENT = Agent(
    name="track",
    version="1.0",
    short="Stores the result of a health check in a node attribute",
    long="Each monitor checks a script, interface or process and sets a node attribute to 1 (healthy) or 0. It can\n"
    "also copy a number from a file to the attribute. Use a location rule to keep resources on healthy nodes:\n"
    "location with-link web rule -inf: not_defined link or link ne 1\n"
    "Run this resource as a clone, so that every node has the attribute. Each change is logged with its reason.",
    parameters=(
        Parameter("name", "Attribute name", "Name of the node attribute to set.", required=True, unique=True),
        Parameter(
            "script",
            "Program to run",
            "A command and its arguments. Shell quoting applies, but no shell is run. Exit status 0 means healthy.",
        ),
        Parameter(
            "timeout",
            "Script timeout",
            "Seconds after which the script is killed and the check fails.",
            "integer",
            "10",
        ),
        Parameter(
            "user",
            "Script user",
            f"The user to run the script as. Defaults to {DEFAULT_USER} if that user exists, otherwise root.",
        ),
        Parameter("group", "Script group", "The group to run the script as. Defaults to the user's primary group."),
        Parameter(
            "script_security",
            "Check the script's permissions",
            "Make the start fail if the script would run as root although other users can modify it.",
            "boolean",
            "false",
        ),
        Parameter(
            "interface", "Network interface", "The interface to check. It is healthy if it is up and has a carrier."
        ),
        Parameter("ip_version", "Required address", "Set to 4 or 6 to also require such an address on the interface."),
        Parameter(
            "virtual_ips",
            "Addresses to ignore",
            "Space-separated addresses, as ip(8) prints them, that do not count for the 'ip_version' parameter.",
        ),
        Parameter(
            "process",
            "Process",
            "The process to check for: a name as in /proc/PID/comm, or a command line as in /proc/PID/cmdline.",
        ),
        Parameter(
            "full_command",
            "Match the command",
            "Match the 'process' parameter against the command line (/proc/PID/cmdline) instead of the "
            "process name.\nIf 'process' includes arguments, the command line is always used.",
            "boolean",
            "false",
        ),
        Parameter(
            "param_match",
            "How arguments match",
            "How the arguments in the 'process' parameter are compared with those of a running "
            "process.\n'exact' requires identical arguments. 'partial' allows the process to have "
            "additional arguments at the end.\n'initial' accepts any command line that begins with the "
            "configured text, so 'app --po' matches 'app --port'.",
        ),
        Parameter(
            "quorum",
            "Minimum process count",
            "The check fails if the number of matching processes is below this value.",
            "integer",
            "1",
        ),
        Parameter(
            "quorum_max",
            "Maximum process count",
            "The check fails if the number of matching processes is above this value.",
            "integer",
        ),
        Parameter(
            "file",
            "File with a number",
            "The file to track. The node attribute is set to the number at the start of the file, or to "
            "0 if the file\ndoes not start with a number.",
        ),
        Parameter(
            "missing",
            "Value for a missing file",
            "The number to use in place of the tracked file's content while that file does not exist.",
            "integer",
            "0",
        ),
        Parameter(
            "multiplier", "Factor", "The factor by which the number in the tracked file is multiplied.", "integer", "1"
        ),
        Parameter(
            "rise",
            "Success threshold",
            "Number of consecutive successful checks that set the node attribute to 1.",
            "integer",
            "1",
        ),
        Parameter(
            "fall",
            "Failure threshold",
            "Number of consecutive failed checks that set the node attribute to 0.",
            "integer",
            "1",
        ),
        Parameter(
            "init_fail",
            "Start in the failed state",
            "Treat the check as failed (node attribute 0) when the resource starts. By default, the "
            "result of the first\ncheck determines the attribute's initial value.",
            "boolean",
            "false",
        ),
        Parameter(
            "on_update",
            "Programs to notify",
            "Space-separated paths of programs to start in the background, as root and without arguments. They are\n"
            "started whenever the result changes, and once a minute.",
        ),
    ),
    actions=(
        Action("start", 30),
        Action("stop", 20),
        Action("monitor", 30, interval_s=2, depth=0),
        Action("meta-data", 5),
        Action("validate-all", 5),
    ),
    handlers={"start": _start, "stop": _stop, "monitor": _monitor, "validate-all": _validate_all},
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
