"""Resource agent that runs crm_mon in the background, to keep an HTML status page up to date.

It accepts the parameters of Pacemaker's ClusterMon agent.
"""

import contextlib
import os
import pwd
import sys
import time
from pathlib import Path
from signal import SIGKILL, SIGTERM

from ipc.system.programs import run_program
from ipc.system.waiting import wait_for
from ocf import agent, processes
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import watch
from ocf.lib.cluster_tools import tool_path
from ocf.lib.process_table import ProcessInfo
from ocf.lib.shell_arguments import split_parameter
from ocf.processes import Process
from ocf.state_file import write_state


def _page(call: Call) -> str:
    return call.text("htmlfile") or f"/tmp/ClusterMon_{call.instance}.html"


def _user(call: Call) -> pwd.struct_passwd | None:
    try:
        return pwd.getpwnam(call.text("user") or "root")
    except KeyError:
        return None


def _daemons(call: Call) -> list[Process]:
    """Return the crm_mon daemons that write the resource's page. The pid file is not trusted, as it may be stale."""
    user = _user(call)

    def is_daemon(found: ProcessInfo) -> bool:
        words = found.arguments()
        is_crm_mon = "-d" in words and any(Path(word).name == "crm_mon" for word in words)
        return is_crm_mon and f"--output-to={_page(call)}" in words and (not user or found.uid() == user.pw_uid)

    return processes.matching(is_daemon)


def _validate(call: Call) -> None:
    split_parameter(call, "extra_options")
    if call.number("update") <= 0:
        fail(Exit.ARGS, f"parameter update: {call.text('update')!r} is not a positive number")
    for name in ("htmlfile", "pidfile"):
        if call.text(name) and not call.text(name).startswith("/"):
            fail(Exit.ARGS, f"parameter {name}: {call.text(name)!r} is not an absolute path")


def _page_version(call: Call) -> int | None:
    try:
        return os.stat(_page(call)).st_ctime_ns
    except FileNotFoundError:
        return None


def _launch(call: Call) -> None:
    if (user := _user(call)) is None:
        fail(Exit.ARGS, f"parameter user: there is no user {call.text('user')!r} on this node")
    interval_s = call.number("update") // 1000 or call.number("update")
    options = [*split_parameter(call, "extra_options"), "--output-as=html", f"--output-to={_page(call)}"]
    done = run_program(
        [tool_path("crm_mon"), "-d", "-i", str(interval_s), *options],
        cwd="/",
        env={**os.environ, "HOME": user.pw_dir, "USER": user.pw_name, "LOGNAME": user.pw_name},
        user=user.pw_uid,
        group=user.pw_gid,
        extra_groups=os.getgrouplist(user.pw_name, user.pw_gid),
        check=False,
    )
    if done.code:
        fail(Exit.GENERIC, f"crm_mon exited with code {done.code}: {done.errors.strip().partition(chr(10))[0]}")


def _start(call: Call) -> Exit:
    if _daemons(call):
        return Exit.OK
    deadline, before = time.monotonic() + call.limit_s * 0.8, _page_version(call)
    pidfile = Path(call.text("pidfile")) if call.text("pidfile") else None
    if pidfile and pidfile.exists() and (not processes.pid_in(pidfile) or processes.writer_of(pidfile)):
        fail(Exit.GENERIC, f"parameter pidfile: {pidfile} belongs to another program. Choose an unused path")
    _launch(call)
    wait_for(lambda: not _daemons(call) or _page_version(call) != before, deadline - time.monotonic())
    if not (daemons := _daemons(call)) or _page_version(call) == before:
        fail(Exit.GENERIC, f"crm_mon did not write {_page(call)}. Its user needs access to the directory and the CIB")
    if pidfile:
        write_state(pidfile, f"{min(daemons, key=lambda each: each.started).pid}\n")
    return Exit.OK


def _stop(call: Call) -> Exit:
    daemons, pidfile = _daemons(call), Path(call.text("pidfile"))
    if left := processes.end(daemons, [(SIGTERM, call.limit_s / 2), (SIGKILL, call.limit_s / 4)]):
        fail(Exit.GENERIC, f"process {left[0].pid} is still running after SIGKILL")
    if processes.pid_in(pidfile) in [each.pid for each in daemons]:
        with contextlib.suppress(OSError):
            pidfile.unlink()
    return Exit.OK


def _monitor(call: Call) -> Exit:
    daemons = _daemons(call)
    watch.processes(*daemons)
    return Exit.OK if daemons else Exit.NOT_RUNNING


AGENT = Agent(
    name="ClusterMon",
    version="1.0",
    short="HTML status page",
    long="Runs crm_mon in the background, which writes the cluster status to an HTML file.",
    parameters=(
        Parameter("user", "User", "The user that runs crm_mon: root, or a member of haclient.", default="root"),
        Parameter(
            "update",
            "Update interval",
            "Milliseconds between updates. A value below 1000 means seconds.",
            "integer",
            "15000",
        ),
        Parameter("extra_options", "Options", "Further options for crm_mon, such as '-r' or '-E PROGRAM'."),
        Parameter("pidfile", "PID file", "If set, the file to which the agent writes crm_mon's pid.", unique=True),
        Parameter(
            "htmlfile", "HTML file", "The file to write. Defaults to /tmp/ClusterMon_RESOURCE.html.", unique=True
        ),
    ),
    actions=(
        *(Action(name, 20) for name in ("start", "stop", "validate-all")),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("meta-data", 5),
    ),
    handlers={"start": _start, "stop": _stop, "monitor": _monitor},
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
