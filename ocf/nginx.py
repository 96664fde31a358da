"""Resource agent for the nginx web and proxy server, with the distribution's configuration or a custom one.

It accepts the parameters of the nginx agent in resource-agents, so existing configurations work unchanged.
"""

import os
import re
import signal
import sys
from pathlib import Path

from ocf import agent, processes
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import web_server
from ocf.lib.program_output import run_until_exit
from ocf.lib.run_program import run
from ocf.lib.shell_arguments import split_parameter
from ocf.lib.web_server import PAGE_S, RunningServer, Server, StartCommand, base_url, find_program
from ocf.page_check import Check, check_url, expression, read_check

PROGRAMS = ("/usr/sbin/nginx", "/usr/local/sbin/nginx", "/usr/local/nginx/sbin/nginx")
_PIDFILE = re.compile(r"(?:^|[;\s])pid\s+([^;]+);", re.MULTILINE)
_COMMENT = re.compile(r"""("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')|(?<![^\s;{}])#.*""")
"""Matches a comment, or else a quoted string as group 1, because a string may contain a number sign."""
_PREFIX = re.compile(r"--prefix=(\S+)")
_STATUS_PAGE = "/nginx_status"


def arguments(call: Call, extra: str = "") -> list[str]:
    """Return nginx's command-line arguments.

    The directives in `extra` are merged into the user's -g option, because nginx accepts only one such option.
    """
    options = split_parameter(call, "options")
    if "-g" in options[:-1]:
        where = options.index("-g")
        extra = f"{options[where + 1]} {extra}"
        del options[where : where + 2]
    configuration = ["-c", call.text("configfile")] if call.text("configfile") else []
    return [*configuration, *options, *(["-g", extra] if extra.strip() else [])]


def _named_pidfile(call: Call, program: str) -> str:
    """Return the pid file that the configuration or options set, or "". Raise AgentError if they are invalid."""
    text = run([program, *arguments(call), "-T"], "invalid nginx configuration")
    options = split_parameter(call, "options")
    found = _PIDFILE.search(" ".join(options)) or _PIDFILE.search(_COMMENT.sub(r"\1", text))
    name = found[1].strip().strip("\"'") if found else ""
    if not name or name.startswith("/"):
        return name
    if "-p" in options[:-1]:
        return os.path.join("/", options[options.index("-p") + 1], name)
    prefix = _PREFIX.search(run([program, "-V"], "cannot query the nginx build options"))
    return os.path.join(prefix[1] if prefix else "/", name)


def _server(call: Call) -> Server:
    program = find_program(call, PROGRAMS)

    def plan() -> StartCommand:
        _check_files(call, program)
        if named := _named_pidfile(call, program):
            return StartCommand([program, *arguments(call)], Path(named))
        own = call.state_directory / f"nginx-{call.instance}.pid"
        return StartCommand([program, *arguments(call, f"pid {own};")], own)

    return Server("nginx", program, plan, signal.SIGQUIT, "-c", ("/etc/nginx/nginx.conf",))


def _check_files(call: Call, program: str) -> None:
    configuration = call.text("configfile")
    if not program:
        fail(Exit.NOT_INSTALLED, f"nginx is not installed at {call.text('httpd')} or any standard path")
    if configuration and not os.path.isfile(configuration):
        fail(Exit.NOT_INSTALLED, f"parameter configfile: there is no file {configuration}")


def _validate(call: Call) -> None:
    for name in ("status10url", "test20url"):
        check_url(name, call.text(name))
    for name in ("status10regex", "test20regex"):
        expression(call.text(name))
    split_parameter(call, "options")


def _check(call: Call, found: RunningServer) -> None:
    """Run the additional health check for the monitor's OCF_CHECK_LEVEL. Do nothing if that level has no such check."""
    if call.check_level >= 30:
        _run_command(call)
    elif call.check_level >= 20 and (file := call.text("test20conffile")):
        read_check(Path(file), call.text("test20name"), base_url(call, found)).run(PAGE_S)
    elif call.check_level >= 20:
        _check_page(call, found, call.text("test20url"), call.text("test20regex"))
    elif call.check_level >= 10:
        _check_page(call, found, call.text("status10url") or _STATUS_PAGE, call.text("status10regex"))


def _check_page(call: Call, found: RunningServer, url: str, match: str) -> None:
    if not url or not match:
        fail(Exit.NOT_CONFIGURED, "a monitor of level 20 needs test20url and test20regex, or test20conffile")
    Check(base_url(call, found) + url if url.startswith("/") else url, match).run(PAGE_S)


def _run_command(call: Call) -> None:
    command = call.text("external_monitor30_cmd")
    if not command:
        fail(Exit.NOT_CONFIGURED, "a monitor of level 30 needs external_monitor30_cmd")
    if code := run_until_exit(["/bin/sh", "-c", command]).code:
        fail(Exit.GENERIC, f"external_monitor30_cmd failed with code {code}")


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
    long="Starts and stops an nginx server and monitors its main process. A monitor with OCF_CHECK_LEVEL 10 also\n"
    "checks the status page, level 20 checks another page, and level 30 runs a command. The server can use the\n"
    "distribution's configuration or a custom file. A stop allows half of its timeout for current requests to\n"
    "finish.",
    parameters=(
        Parameter(
            "configfile",
            "Configuration file",
            "The main configuration file. Defaults to the path that is compiled into nginx.",
            unique=True,
        ),
        Parameter(
            "httpd",
            "Program",
            "Path of the server executable. If it does not exist, the standard paths are searched.",
            default="/usr/sbin/nginx",
        ),
        Parameter(
            "port",
            "Port",
            "The port that monitors use for URLs without a host. Defaults to a port on which the server listens.",
            kind="integer",
            reloadable=True,
        ),
        Parameter(
            "status10url",
            "URL for check level 10",
            "The page that monitors of level 10 request from the loopback address: a URL, or a path on this server.\n"
            "Defaults to /nginx_status, for which stub_status must be configured.",
            reloadable=True,
        ),
        Parameter(
            "status10regex",
            "Expected content for check level 10",
            "A case-insensitive extended regular expression that must match a line of the page at status10url.",
            default="Reading: [0-9]+ Writing: [0-9]+ Waiting: [0-9]+",
            reloadable=True,
        ),
        Parameter(
            "testclient",
            "HTTP client",
            "Accepted for compatibility and ignored. The agent has a built-in HTTP client.",
            reloadable=True,
        ),
        Parameter(
            "test20url", "URL for check level 20", "The URL or path that monitors of level 20 request.", reloadable=True
        ),
        Parameter(
            "test20regex",
            "Expected content for check level 20",
            "A regular expression that must match a line of the page at test20url.",
            reloadable=True,
        ),
        Parameter(
            "test20conffile",
            "Test definition file",
            "A file that defines the test for check level 20, which keeps passwords out of the CIB. A test consists\n"
            "of the line 'test NAME', lines that begin with url, match, user and password, and the line 'end'.",
            reloadable=True,
        ),
        Parameter(
            "test20name",
            "Name of the test",
            "The test to use from test20conffile. Defaults to the first.",
            reloadable=True,
        ),
        Parameter(
            "external_monitor30_cmd",
            "Command for check level 30",
            "A shell command that monitors of level 30 run. Exit status 0 means that the server is healthy.",
            reloadable=True,
        ),
        Parameter("options", "Options", "Additional command-line options for the server."),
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
