"""Resource agent for the nginx web and proxy server, with the distribution's configuration or a custom one.

It accepts the parameters of the nginx agent in resource-agents, so existing configurations work unchanged.
"""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from ocf import agent, processes, web_server
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.page_check import Check, check_url, expression, read_check
from ocf.shell_words import words_of
from ocf.system_programs import run
from ocf.web_server import PAGE_S, RunningServer, Server, StartCommand, base_of, find_program

_PROGRAMS = ("/usr/sbin/nginx", "/usr/local/sbin/nginx", "/usr/local/nginx/sbin/nginx")
_PIDFILE = re.compile(r"(?:^|[;\s])pid\s+([^;]+);", re.MULTILINE)
_COMMENT = re.compile(r"^\s*#.*$", re.MULTILINE)
_PREFIX = re.compile(r"--prefix=(\S+)")
_STATUS_PAGE = "/nginx_status"


def _arguments(call: Call, extra: str = "") -> list[str]:
    """Return nginx's command-line arguments. `extra` is merged into the user's -g option, since only one is allowed."""
    options = words_of(call, "options")
    if "-g" in options[:-1]:
        where = options.index("-g")
        extra = f"{options[where + 1]} {extra}"
        del options[where : where + 2]
    configuration = ["-c", call.text("configfile")] if call.text("configfile") else []
    return [*configuration, *options, *(["-g", extra] if extra.strip() else [])]


def _named_pidfile(call: Call, program: str) -> str:
    """Return the pid file that the configuration or options set, or "". Raise AgentError if they are invalid."""
    text = run([program, *_arguments(call), "-T"], "the configuration is refused")
    found = _PIDFILE.search(" ".join(words_of(call, "options"))) or _PIDFILE.search(_COMMENT.sub("", text))
    name = found[1].strip().strip("\"'") if found else ""
    if not name or name.startswith("/"):
        return name
    prefix = _PREFIX.search(run([program, "-V"], "it does not tell its version"))
    return os.path.join(prefix[1] if prefix else "/", name)


def _server(call: Call) -> Server:
    program = find_program(call, _PROGRAMS)

    def plan() -> StartCommand:
        _check_files(call, program)
        if named := _named_pidfile(call, program):
            return StartCommand([program, *_arguments(call)], Path(named))
        own = call.state_directory / f"nginx-{call.instance}.pid"
        return StartCommand([program, *_arguments(call, f"pid {own};")], own)

    return Server("nginx", program, plan, signal.SIGQUIT, "-c", ("/etc/nginx/nginx.conf",))


def _check_files(call: Call, program: str) -> None:
    configuration = call.text("configfile")
    if not program:
        fail(Exit.NOT_INSTALLED, f"there is neither {call.text('httpd')} nor another nginx on this node")
    if configuration and not os.path.isfile(configuration):
        fail(Exit.NOT_INSTALLED, f"parameter configfile: there is no file {configuration}")


def _validate(call: Call) -> None:
    for name in ("status10url", "test20url"):
        check_url(name, call.text(name))
    for name in ("status10regex", "test20regex"):
        expression(call.text(name))
    words_of(call, "options")


def _check(call: Call, found: RunningServer) -> None:
    """Run the additional health check, if any, that OCF_CHECK_LEVEL selects."""
    if call.check_level >= 30:
        _run_command(call)
    elif call.check_level >= 20 and (file := call.text("test20conffile")):
        read_check(Path(file), call.text("test20name"), base_of(call, found)).run(PAGE_S)
    elif call.check_level >= 20:
        _look_at(call, found, call.text("test20url"), call.text("test20regex"))
    elif call.check_level >= 10:
        _look_at(call, found, call.text("status10url") or _STATUS_PAGE, call.text("status10regex"))


def _look_at(call: Call, found: RunningServer, url: str, match: str) -> None:
    if not url or not match:
        fail(Exit.NOT_CONFIGURED, "a monitor of level 20 needs test20url and test20regex, or test20conffile")
    Check(base_of(call, found) + url if url.startswith("/") else url, match).run(PAGE_S)


def _run_command(call: Call) -> None:
    command = call.text("external_monitor30_cmd")
    if not command:
        fail(Exit.NOT_CONFIGURED, "a monitor of level 30 needs external_monitor30_cmd")
    done = subprocess.run(["/bin/sh", "-c", command], stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if done.returncode:
        fail(Exit.GENERIC, f"external_monitor30_cmd failed with code {done.returncode}")


def _start(call: Call) -> Exit:
    return web_server.start(call, _server(call), lambda found: _check(call, found))


def _stop(call: Call) -> Exit:
    return web_server.stop(call, _server(call))


def _monitor(call: Call) -> Exit:
    return web_server.monitor(call, _server(call), lambda found: _check(call, found))


def _reload(call: Call) -> Exit:
    """Validate the configuration and make nginx reload it. Start the server if it is not running."""
    server = _server(call)
    server.plan()
    found = web_server.running(call, server)
    if found is None:
        return _start(call)
    processes.send(found.main, signal.SIGHUP)
    return Exit.OK


def _check_node(call: Call) -> Exit:
    _server(call).plan()
    return Exit.OK


AGENT = Agent(
    name="nginx",
    version="1.0",
    short="nginx web and proxy server",
    long="Starts and ends an nginx server, and watches its main process. Monitors with OCF_CHECK_LEVEL 10, 20 and 30\n"
    "also look at its status page, at another page, or run a command. Its configuration may be that of the\n"
    "distribution or a file of its own. Keep the system from starting it too: systemctl disable nginx.\n"
    "A stop lets it finish its requests for half of the time that it has.",
    parameters=(
        Parameter(
            "configfile",
            "Configuration file",
            "The server's main file. Without it, the one that the program was built for.",
            unique=True,
        ),
        Parameter(
            "httpd",
            "Program",
            "The server's program. Where it is not there, the distribution's is taken.",
            default="/usr/sbin/nginx",
        ),
        Parameter(
            "port",
            "Port",
            "The port at which monitors ask, for URLs without a host. Without it, one at which the server listens.",
            kind="integer",
            reloadable=True,
        ),
        Parameter(
            "status10url",
            "Page at level 10",
            "The page that monitors of level 10 look at: a URL, or a path on this server. It is asked for from the\n"
            "loopback address. Without it, /nginx_status, where the configuration has to have stub_status.",
            reloadable=True,
        ),
        Parameter(
            "status10regex",
            "Content at level 10",
            "An extended regular expression that a line of the page has to match, in any case.",
            default="Reading: [0-9]+ Writing: [0-9]+ Waiting: [0-9]+",
            reloadable=True,
        ),
        Parameter(
            "testclient",
            "HTTP client",
            "Accepted so that configurations move unchanged; the agent asks for pages itself.",
            reloadable=True,
        ),
        Parameter("test20url", "Page at level 20", "The same for monitors of level 20.", reloadable=True),
        Parameter("test20regex", "Content at level 20", "What a line of test20url has to match.", reloadable=True),
        Parameter(
            "test20conffile",
            "File with tests",
            "Holds a test for level 20 that nobody else shall read: lines with test NAME, url, match, user, password,\n"
            "end.",
            reloadable=True,
        ),
        Parameter("test20name", "Name of the test", "Which test of that file; the first without it.", reloadable=True),
        Parameter(
            "external_monitor30_cmd",
            "Command at level 30",
            "A command of the shell; the server works when it exits with 0.",
            reloadable=True,
        ),
        Parameter("options", "Options", "Further options for the start of the server."),
    ),
    actions=(
        Action("start", 40),
        Action("stop", 60),
        Action("reload", 40),
        Action("status", 30),
        Action("monitor", 30, interval_s=10, depth=0),
        Action("monitor", 30, interval_s=30, depth=10),
        Action("monitor", 45, depth=20),
        Action("monitor", 60, depth=30),
        Action("reload-agent", 20),
        Action("meta-data", 5),
        Action("validate-all", 5),
    ),
    handlers={
        "start": _start,
        "stop": _stop,
        "monitor": _monitor,
        "reload": _reload,
        "reload-agent": lambda _: Exit.OK,  # only monitors use the reloadable parameters
        "validate-all": _check_node,
    },
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
