"""The `anything` resource agent, which runs an arbitrary foreground program as a resource.

It accepts the parameters of the agent with the same name in resource-agents, so existing configurations work unchanged.
"""

import contextlib
import os
import pwd
import shlex
import subprocess
import sys
import time
from pathlib import Path
from signal import SIGKILL, SIGTERM

from ipc.system.waiting import FOREVER, wait_for
from ipc.text.integer_parsing import is_number
from ocf import agent, processes
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import process_search, process_table, watch
from ocf.lib.process_search import Entry
from ocf.lib.program_output import run_until_exit
from ocf.lib.run_program import SYSTEM_PATH
from ocf.processes import Process
from ocf.state_file import discard_state, head_of, read_state, try_write_state, write_state

_EARLY_EXIT_S = 0.3
"""How long a start waits for an immediate exit, such as that caused by a failed exec or by invalid options."""
_RESERVE_S = 1.0
_MARK = "OCF_RESOURCE_INSTANCE"
"""The environment variable that identifies the resource's process and all its descendants."""
_MAIN_PID = "PACEKEEPER_MAIN_PID"
"""The environment variable that holds the pid of the process that the agent started."""


def _state(call: Call) -> Path:
    """Return the path of the state file that identifies the process that the agent started.

    The path is not configurable. Otherwise, a wrong parameter could make a running process appear stopped.
    """
    return call.state_directory / f"anything-{call.instance}.state"


def _pidfile(call: Call) -> Path:
    return Path(call.text("pidfile") or call.run_directory / f"anything_{call.instance}.pid")


def _recorded_process(call: Call) -> Process | None:
    return processes.read_process(read_state(_state(call)))


def _running(call: Call) -> Process | None:
    """Return the resource's running process.

    This is normally the process in the state file. Otherwise, try the pid file, and then search the process table.
    """
    noted = _recorded_process(call)
    if noted is not None and processes.lives(noted):
        return noted
    return _process_in_pidfile(call, noted) or _search(call, noted)


def _process_in_pidfile(call: Call, noted: Process | None) -> Process | None:
    """Return the process in the pid file, if it runs the configured program and no other resource reused the pid."""
    found = processes.successor_in(_pidfile(call), noted)
    if found is None or not _executes(found.pid, call.text("binfile")):
        return None
    entry = process_search.entry(found.pid)
    is_foreign = entry is not None and entry.owner not in (0, process_search.owner_id(call, "anything"))
    return processes.writer_of(_pidfile(call)) if is_foreign else found


def _search(call: Call, noted: Process | None) -> Process | None:
    """Return the process that the agent started, according to the process table."""
    owner = process_search.owner_id(call, "anything")
    for each in process_search.entries():
        is_launched = each.owner == owner and each.pid == each.launched_pid and _has_expected_user(call, each)
        if is_launched or (noted is None and _has_launch_environment(call, each)):
            return each.process
    return None


def _has_expected_user(call: Call, entry: Entry) -> bool:
    """Return whether a process runs as root or as the configured user. Other users could imitate the service."""
    try:
        return entry.uid() == 0 or entry.uid() == pwd.getpwnam(call.text("user")).pw_uid
    except KeyError:
        return False


def _has_launch_environment(call: Call, entry: Entry) -> bool:
    """Return whether the environment shows that the agent started a process that has no `process_search` mark.

    Programs such as su(1) reset the mark.
    """
    if entry.owner or entry.session != entry.pid or not _has_expected_user(call, entry):
        return False
    variables = entry.environment()
    # Agents and their hooks also have the resource's name, but together with other OCF variables.
    return (
        [each for each in variables if each.startswith("OCF_")] == [f"{_MARK}={call.instance}"]
        and (f"{_MAIN_PID}={entry.pid}" in variables or _executes(entry.pid, call.text("binfile")))
        and entry.is_local()
    )


def _leftovers(call: Call, leader: Process | None) -> list[Process]:
    """Return the processes in the service's session, and the detached descendants that run the configured program.

    Other detached descendants are not part of the service. For example, a job scheduler may have restarted a daemon.
    """
    owner = process_search.owner_id(call, "anything")
    found = processes.session_of(leader, lambda pid: _is_marked(call, pid)) if leader else []
    for each in process_search.entries():
        is_marked = each.owner == owner and (_has_expected_user(call, each) or not each.is_foreign())
        if _has_launch_environment(call, each) or (
            is_marked and (each.session == each.launched_pid or _executes(each.pid, call.text("binfile")))
        ):
            found.append(each.process)
    return list(dict.fromkeys(found))


def _executes(pid: int, binfile: str) -> bool:
    """Return whether a process runs `binfile`, either directly or as a script passed to an interpreter."""
    found = process_table.find(pid)
    if not binfile or found is None:
        return False
    return found.program() == os.path.realpath(binfile) or binfile in found.arguments()[:3]


def _is_marked(call: Call, pid: int) -> bool:
    found = process_table.find(pid)
    return found is not None and f"{_MARK}={call.instance}" in found.environment()


def _term_s(call: Call) -> float:
    """Return the number of seconds that a stop waits between SIGTERM and SIGKILL."""
    text = call.text("stop_timeout")
    if is_number(text):
        return float(text)
    if text and not call.tolerant:
        fail(Exit.NOT_CONFIGURED, f"parameter stop_timeout: {text!r} is not a number of seconds")
    return call.limit_s * 2 / 3


def _validate(call: Call) -> None:
    _term_s(call)
    if not call.text("binfile").startswith("/"):
        fail(Exit.NOT_CONFIGURED, f"parameter binfile: {call.text('binfile')!r} is not an absolute path")


def _user(call: Call) -> pwd.struct_passwd:
    try:
        return pwd.getpwnam(call.text("user"))
    except KeyError:
        fail(Exit.NOT_INSTALLED, f"parameter user: there is no user {call.text('user')!r} on this node")


def _check_node(call: Call) -> Exit:
    """Check that the program, its working directory and its user exist on this node."""
    binfile, workdir = call.text("binfile"), call.text("workdir")
    if not (os.path.isfile(binfile) and os.access(binfile, os.X_OK)):
        fail(Exit.NOT_INSTALLED, f"parameter binfile: {binfile} is not an executable file on this node")
    if workdir and not os.path.isdir(workdir):
        fail(Exit.NOT_INSTALLED, f"parameter workdir: {workdir} is not a directory on this node")
    _user(call)
    return Exit.OK


def _require_free_pidfile(call: Call) -> None:
    """Fail the action if another program uses the configured pid file.

    Starting this resource would overwrite that file, and stopping it would remove the file.
    """
    path, noted = _pidfile(call), _recorded_process(call)
    if not call.text("pidfile") or (noted is not None and processes.pid_in(path) == noted.pid):
        return
    text = (head_of(path) or "").strip("\0 \n")
    if (text and not processes.pid_in(path)) or processes.writer_of(path) is not None:
        fail(Exit.GENERIC, f"parameter pidfile: {path} belongs to another program. Choose an unused path")


def _start(call: Call) -> Exit:
    if _running(call) is not None:
        return Exit.OK
    _check_node(call)
    _require_free_pidfile(call)
    _terminate(call, None)  # terminate orphans from a previous run
    began = time.monotonic()
    child = _launch(call)
    try:
        _complete_start(call, child, began)
    except agent.AgentError:
        if child.poll() is not None:  # it may have daemonised another program, which a stop would not terminate
            process_search.terminate(lambda: _descendants(call, child.pid), call.limit_s / 4, call.limit_s / 4)
        raise
    return Exit.OK


def _descendants(call: Call, pid: int) -> list[Process]:
    return [each.process for each in process_search.marked(call, "anything") if each.launched_pid == pid]


def _complete_start(call: Call, child: subprocess.Popen[bytes], began: float) -> None:
    """Record the launched process and wait until it is ready. Raise AgentError on failure."""
    process = processes.process(child.pid)
    if process is not None:
        write_state(_state(call), processes.text_of(process))
        write_state(_pidfile(call), f"{child.pid}\n")
    with contextlib.suppress(subprocess.TimeoutExpired):
        fail(Exit.GENERIC, f"{call.text('binfile')} exited immediately with code {child.wait(_EARLY_EXIT_S)}")

    def is_ready() -> bool:
        wrong = _hook_fails(call)
        if wrong and child.poll() is not None:
            fail(Exit.GENERIC, f"{call.text('binfile')} exited with code {child.returncode} during startup")
        if wrong and time.monotonic() - began > call.limit_s - _RESERVE_S:  # No time is left for another hook.
            fail(Exit.GENERIC, wrong)
        return not wrong

    wait_for(is_ready, FOREVER, 0.2)


def _launch(call: Call) -> subprocess.Popen[bytes]:
    """Start the program in a new session.

    It is launched through a shell that runs as the configured user. The shell parses the command-line options and opens
    the log files.
    """
    user = _user(call)
    logs = call.text("logfile") or os.devnull, call.text("errlogfile")
    for log in filter(None, logs):
        Path(log).parent.mkdir(parents=True, exist_ok=True)
    errors = f"2>>{shlex.quote(logs[1])}" if logs[1] else "2>&1"
    program = f"exec {shlex.quote(call.text('binfile'))} {call.text('cmdline_options')}"
    home = user.pw_dir if os.path.isdir(user.pw_dir) else "/"
    other = user.pw_uid != os.geteuid()
    return subprocess.Popen(
        ["/bin/sh", "-c", f"exec >>{shlex.quote(logs[0])} {errors}\nexport {_MAIN_PID}=$$\n{program}"],
        stdin=subprocess.DEVNULL,
        cwd=call.text("workdir") or home,
        env={
            "HOME": user.pw_dir,
            "LOGNAME": user.pw_name,
            "USER": user.pw_name,
            "SHELL": user.pw_shell or "/bin/sh",
            "PATH": SYSTEM_PATH,
            _MARK: call.instance,
        },
        start_new_session=True,
        preexec_fn=process_search.marker(call, "anything"),
        user=user.pw_uid if other else None,
        group=user.pw_gid if other else None,
        extra_groups=os.getgrouplist(user.pw_name, user.pw_gid) if other else None,
    )


def _hook_fails(call: Call) -> str:
    """Run monitor_hook and return an error message, or "" on success."""
    hook = call.text("monitor_hook")
    if not hook:
        return ""
    done = run_until_exit(["/bin/sh", "-c", hook])
    said = done.output.strip().rpartition("\n")[2]
    return f"monitor_hook failed with code {done.code}{': ' + said if said else ''}" if done.code else ""


def _terminate(call: Call, process: Process | None) -> None:
    """Terminate the process and then its remaining descendants. Raise AgentError if any of them survives."""
    term_s = _term_s(call)
    kill_s = max(_RESERVE_S, (call.limit_s - term_s) / 2)
    if process is not None and processes.end([process], [(SIGTERM, term_s), (SIGKILL, kill_s)]):
        fail(Exit.GENERIC, f"process {process.pid} is still running after SIGKILL")
    leader = process or _recorded_process(call)
    process_search.terminate(lambda: _leftovers(call, leader), min(term_s, kill_s) / 2, kill_s / 2)


def _stop(call: Call) -> Exit:
    process, noted = _running(call), _recorded_process(call)
    _terminate(call, process)
    # A pid file that names another process belongs to another service.
    if processes.pid_in(_pidfile(call)) in [each.pid for each in (process, noted) if each is not None]:
        discard_state(_pidfile(call))
    discard_state(_state(call))
    return Exit.OK


def _monitor(call: Call) -> Exit:
    process, noted = _running(call), _recorded_process(call)
    if process is None:
        if call.is_probe:
            process_search.reject_leftovers(_leftovers(call, noted))
        elif noted is not None:
            fail(Exit.NOT_RUNNING, f"process {noted.pid} has exited")
        return Exit.NOT_RUNNING
    if noted is None and not call.is_probe:
        try_write_state(_state(call), processes.text_of(process))
    if wrong := _hook_fails(call):
        fail(Exit.GENERIC, wrong)
    watch.processes(process)
    return Exit.OK


AGENT = Agent(
    name="anything",
    version="1.0",
    short="Runs any program as a resource",
    long="Starts a program and monitors its process. A stop terminates the process and its descendants.\n"
    "The program must stay in the foreground. If it normally daemonises, pass the option that prevents this.",
    parameters=(
        Parameter("binfile", "Program", "Absolute path of the program. It must stay in the foreground.", required=True),
        Parameter("cmdline_options", "Options", "Command-line arguments for the program, in shell syntax."),
        Parameter(
            "workdir",
            "Working directory",
            "The program's working directory. Defaults to the user's home directory.",
            default="",
        ),
        Parameter(
            "pidfile",
            "PID file",
            "File in which the agent stores the process id. Defaults to /run/anything_RESOURCE.pid.",
        ),
        Parameter("logfile", "Log file", "File to which the program's output is appended.", default="/dev/null"),
        Parameter("errlogfile", "Error log file", "File to which standard error is appended. Defaults to logfile."),
        Parameter(
            "user",
            "User",
            "The user to run the program as. It gets a clean login environment, but no shell profile is read.",
            default="root",
        ),
        Parameter(
            "monitor_hook",
            "Health check command",
            "A shell command that each monitor runs in addition to checking the process. Exit status 0 means healthy.\n"
            "A start waits until the command succeeds.",
        ),
        Parameter(
            "stop_timeout",
            "Delay before SIGKILL",
            "Seconds that a stop waits between SIGTERM and SIGKILL. Defaults to two thirds of the stop timeout.",
            default="",
        ),
    ),
    actions=(
        Action("start", 20),
        Action("stop", 20),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("meta-data", 5),
        Action("validate-all", 5),
    ),
    handlers={"start": _start, "stop": _stop, "monitor": _monitor, "validate-all": _check_node},
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
