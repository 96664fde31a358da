"""Resource agent for IPVS load balancing. It runs keepalived's health checker without VRRP."""

import contextlib
import os
import shutil
import subprocess
import sys
from pathlib import Path
from signal import SIGHUP

from ipc.system.waiting import FOREVER, wait_for
from ocf import agent, processes
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import call_timeouts, process_search, watch
from ocf.lib.process_search import Entry
from ocf.lib.run_program import SYSTEM_PATH
from ocf.processes import Process
from ocf.state_file import discard_state, head_of, read_state, try_write_state, write_state

_KERNELS_TABLE = Path("/proc/net/ip_vs")
_SETTLE_S = 0.5
"""How long a start waits for keepalived to exit. The checker writes its pid before it reads its configuration."""
_PIDS = {"--pid": "pid", "--checkers_pid": "checker.pid", "--vrrp_pid": "vrrp.pid", "--bfd_pid": "bfd.pid"}
_OPTIONAL = ("--vrrp_pid", "--bfd_pid")


def _file(call: Call, ending: str) -> Path:
    return call.state_directory / f"ipvs-{call.instance}.{ending}"


def _recorded_process(call: Call) -> Process | None:
    return processes.read_process(read_state(_file(call, "state")))


def _search(call: Call) -> list[Entry]:
    """Return keepalived and its checker from the process table. Their arguments contain the resource's name."""
    wanted = {"--check", "--dont-fork", f"--pid={_file(call, 'pid')}"}
    return [
        each
        for each in process_search.entries()
        if each.uid() == os.getuid() and wanted <= set(each.arguments()) and each.is_local()
    ]


def _running(call: Call) -> Process | None:
    """Return keepalived's main process, and restore the state file if it does not name that process."""
    noted = _recorded_process(call)
    if noted is not None and processes.lives(noted):
        return noted
    found = next((each.process for each in _search(call) if each.pid == each.session), None)
    if found is not None:
        try_write_state(_file(call, "state"), processes.text_of(found))
    return found


def _all_processes(call: Call) -> list[Process]:
    noted = _recorded_process(call)
    recorded = filter(None, [noted, _checker(call, noted)] if noted else [])
    return list({*filter(processes.lives, recorded), *(each.process for each in _search(call))})


def _checker(call: Call, parent: Process) -> Process | None:
    pid = processes.pid_in(_file(call, "checker.pid"))
    with contextlib.suppress(OSError):
        if pid and os.getsid(pid) == parent.pid:
            return processes.process(pid)
    return None


def _program(call: Call) -> str:
    """Return the path of keepalived. Raise AgentError if the program or its configuration file is missing."""
    found = shutil.which(call.text("program"), path=SYSTEM_PATH)
    if found is None:
        fail(Exit.NOT_INSTALLED, f"{call.text('program')} is not installed on this node")
    if not os.path.isfile(call.text("config")):
        fail(Exit.NOT_INSTALLED, f"parameter config: there is no file {call.text('config')} on this node")
    return found


def _check_node(call: Call) -> Exit:
    _program(call)
    return Exit.OK


def _start(call: Call) -> Exit:
    if _running(call) is not None:
        return Exit.OK
    program = _program(call)
    _stop(call)
    call.state_directory.mkdir(parents=True, exist_ok=True)
    # The options for VRRP and BFD exist only if keepalived was built with those features.
    usage = call_timeouts.run([program, "--help"], call.limit_s / 4).output
    pid_files = [
        f"{option}={_file(call, ending)}"
        for option, ending in _PIDS.items()
        if option not in _OPTIONAL or option in usage
    ]
    with _file(call, "errors").open("wb") as errors:
        child = subprocess.Popen(
            [program, "--check", "--dont-fork", "--dont-respawn", f"--use-file={call.text('config')}", *pid_files],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=errors,
            cwd="/",
            env={"PATH": SYSTEM_PATH},
            start_new_session=True,
        )
    parent = processes.process(child.pid)
    if parent is not None:
        write_state(_file(call, "state"), processes.text_of(parent))
        wait_for(
            lambda: child.poll() is not None or (_checker(call, parent) and _KERNELS_TABLE.exists()), FOREVER, 0.05
        )
    with contextlib.suppress(subprocess.TimeoutExpired):
        _fail_startup(call, program, child.wait(_SETTLE_S))
    return Exit.OK


def _fail_startup(call: Call, program: str, code: int) -> None:
    """Raise AgentError with the reason why keepalived exited during startup."""
    said = (head_of(_file(call, "errors")) or "").strip()
    if not said or said.startswith("modprobe:"):
        with contextlib.suppress(FileNotFoundError):  # keepalived may have exited before it loaded the module
            call_timeouts.run(["modprobe", "ip_vs"], call.limit_s / 4)
        if not _KERNELS_TABLE.exists():
            fail(Exit.NOT_INSTALLED, "the kernel does not support IPVS: cannot load the ip_vs module")
        said = call_timeouts.run(
            [program, "--config-test", f"--use-file={call.text('config')}"], call.limit_s / 4
        ).output
    fail(
        Exit.GENERIC,
        f"keepalived exited immediately with code {code}: {said.strip().partition(chr(10))[0] or 'see its log'}",
    )


def _stop(call: Call) -> Exit:
    # The checker removes the virtual servers from the kernel when it exits, even if its parent was killed.
    process_search.terminate(lambda: _all_processes(call), call.limit_s / 2, call.limit_s / 4)
    for ending in (*_PIDS.values(), "errors", "state"):
        discard_state(_file(call, ending))
    return Exit.OK


def _monitor(call: Call) -> Exit:
    main = _running(call)
    if main is None:
        if call.is_probe:
            process_search.reject_leftovers(_all_processes(call))
        if (noted := _recorded_process(call)) is not None:
            fail(Exit.NOT_RUNNING, f"keepalived (process {noted.pid}) has exited")
        return Exit.NOT_RUNNING
    if _checker(call, main) is None and not any(each.parent == main.pid for each in _search(call)):
        fail(Exit.GENERIC, "keepalived's health checker process is not running")
    watch.processes(main)  # keepalived restarts its health checker itself.
    return Exit.OK


def _reload(call: Call) -> Exit:
    if (main := _running(call)) is not None:
        processes.send(main, SIGHUP)
    return _monitor(call)


AGENT = Agent(
    name="ipvs",
    version="1.0",
    short="IPVS load balancer with keepalived health checks",
    long="Runs 'keepalived --check', which configures IPVS virtual servers and checks their real servers.\n"
    "VRRP is not used. In a group, list this resource after the virtual IP addresses.",
    parameters=(
        Parameter(
            "config",
            "Configuration file",
            "Path of a keepalived.conf that contains virtual_server sections.",
            required=True,
            unique=True,
        ),
        Parameter("program", "Program", "Name or absolute path of the keepalived executable.", default="keepalived"),
        Parameter(
            "revision",
            "Configuration revision",
            "Arbitrary text. Change it to make keepalived reload its configuration without dropping connections.",
            reloadable=True,
        ),
    ),
    actions=(
        Action("start", 30),
        Action("stop", 30),
        Action("monitor", 20, interval_s=5, depth=0),
        Action("reload-agent", 20),
        Action("meta-data", 5),
        Action("validate-all", 5),
    ),
    handlers={
        "start": _start,
        "stop": _stop,
        "monitor": _monitor,
        "reload-agent": _reload,
        "validate-all": _check_node,
    },
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
