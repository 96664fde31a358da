"""Resource agent for the Apache web server, with the distribution's configuration or a custom one.

It accepts the parameters of the apache agent in resource-agents, so existing configurations work unchanged.
"""

import os
import re
import signal
import sys
from pathlib import Path

from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import web_server
from ocf.lib.run_program import run
from ocf.lib.shell_arguments import split_parameter
from ocf.lib.web_server import PAGE_S, RunningServer, Server, StartCommand, base_url, find_program
from ocf.page_check import Check, check_url, expression, read_check

PROGRAMS = ("/usr/sbin/apache2", "/usr/sbin/httpd2", "/usr/sbin/httpd", "/usr/sbin/apache", "/usr/local/sbin/httpd")
_CONFIGURATIONS = ("/etc/apache2/httpd.conf", "/etc/apache2/apache2.conf", "/etc/httpd/conf/httpd.conf")
_PIDFILE = re.compile(r'^PidFile: "(.+)"$', re.MULTILINE)
_STATUS_PAGE = "/server-status"
_HTML = "</ *html *>"

_READ_VARIABLES = """
files=$1; shift
for file in $files; do [ -f "$file" ] && . "$file"; done
"""
_MAKE_DIRECTORIES = """
if [ -n "$APACHE_RUN_DIR" ]; then mkdir -p "$APACHE_RUN_DIR"; fi
for directory in "${APACHE_RUN_DIR:+$APACHE_RUN_DIR/socks}" "$APACHE_LOCK_DIR"; do
    [ -z "$directory" ] || [ -d "$directory" ] || { mkdir -p "$directory"; chown "$APACHE_RUN_USER" "$directory"; }
done
"""
"""A script that creates the runtime directories that Debian's configuration needs. A reboot removes them."""


def configuration_file(call: Call) -> str:
    return call.text("configfile") or next((each for each in _CONFIGURATIONS if os.path.isfile(each)), "")


def _with_variables(call: Call, script: str) -> list[str]:
    """Return a command that runs a shell script with the variables from `envfiles`."""
    shell = f'export APACHE_CONFDIR="$1"; shift{_READ_VARIABLES}{script}'
    return ["/bin/sh", "-c", shell, "apache", os.path.dirname(configuration_file(call)), call.text("envfiles")]


def _command(call: Call, program: str, *more: str, setup: str = "") -> list[str]:
    """Return the command that runs Apache with its variables, its configuration and a fallback pid file."""
    pidfile = f"PidFile {call.state_directory}/apache-{call.instance}.pid"
    options = ["-C", pidfile, "-DSTATUS", *split_parameter(call, "options"), "-f", configuration_file(call)]
    return [*_with_variables(call, f'{setup}exec "$@"'), program, *options, *more]


def read_only_test_command(call: Call, program: str) -> list[str]:
    """Return a command that tests the configuration without the runtime directories, which only a start creates."""
    return _command(call, program, "-t", setup="APACHE_RUN_DIR=/run APACHE_LOCK_DIR=/run ")


def _make_directories(call: Call) -> None:
    """Create Apache's runtime directories, without which the configuration test fails."""
    run(_with_variables(call, _MAKE_DIRECTORIES), "cannot create Apache's runtime directories")


def _server(call: Call) -> Server:
    program = find_program(call, PROGRAMS)

    def plan() -> StartCommand:
        _check_files(call, program)
        text = run(_command(call, program, "-t", "-D", "DUMP_RUN_CFG"), "invalid Apache configuration")
        found = _PIDFILE.search(text)
        if found is None:
            fail(Exit.GENERIC, f"{program} did not report the path of its pid file")
        return StartCommand(_command(call, program), Path(found[1]))

    # On SIGWINCH, Apache stops accepting requests and exits after finishing the current ones.
    return Server("apache", program, plan, signal.SIGWINCH, "-f", _CONFIGURATIONS)


def _check_files(call: Call, program: str) -> None:
    configuration = configuration_file(call)
    if not program:
        fail(Exit.NOT_INSTALLED, f"Apache is not installed at {call.text('httpd')} or any standard path")
    if not os.path.isfile(configuration):
        fail(Exit.NOT_INSTALLED, f"parameter configfile: there is no file {configuration or 'at any standard path'}")


def _validate(call: Call) -> None:
    for name in ("statusurl", "testurl"):
        check_url(name, call.text(name))
    for name in ("testregex", "testregex10"):
        expression(call.text(name))
    split_parameter(call, "options")


def _check(call: Call, found: RunningServer) -> None:
    """Fetch and check the web page that is configured for the monitor's check level (OCF_CHECK_LEVEL)."""
    if call.check_level >= 10:
        _deeper_check(call, found).run(PAGE_S)
        return
    url, match = call.text("statusurl"), call.text("testregex")
    if not url and not match:
        # No status page is configured, so any HTTP response counts as success.
        web_server.require_response(call, found, _STATUS_PAGE)
        return
    url = url or _STATUS_PAGE
    Check(base_url(call, found) + url if url.startswith("/") else url, match or _HTML).run(PAGE_S)


def _deeper_check(call: Call, found: RunningServer) -> Check:
    if file := call.text("testconffile"):
        return read_check(Path(file), call.text("testname"), base_url(call, found))
    url, match = call.text("testurl"), call.text("testregex10")
    if not url or not match:
        fail(Exit.NOT_CONFIGURED, "a monitor of level 10 needs testurl and testregex10, or testconffile")
    return Check(base_url(call, found) + url if url.startswith("/") else url, match)


def _start(call: Call) -> Exit:
    _make_directories(call)
    return web_server.start(call, _server(call), lambda found: _check(call, found))


def _stop(call: Call) -> Exit:
    return web_server.stop(call, _server(call))


def _monitor(call: Call) -> Exit:
    return web_server.monitor(call, _server(call), lambda found: _check(call, found))


def _check_node(call: Call) -> Exit:
    _make_directories(call)
    _server(call).plan()
    return Exit.OK


AGENT = Agent(
    name="apache",
    version="1.0",
    short="Apache web server",
    long="Starts and stops an Apache web server. Each monitor requests a page. The server can use the distribution's\n"
    "configuration or a custom file. A stop allows half of its timeout for current requests to finish.",
    parameters=(
        Parameter(
            "configfile",
            "Configuration file",
            "The main configuration file. Defaults to the distribution's file.",
            unique=True,
        ),
        Parameter(
            "httpd",
            "Program",
            "Path of the server executable. If it does not exist, the standard paths are searched.",
            default="/usr/sbin/httpd",
        ),
        Parameter(
            "port",
            "Port",
            "The port that monitors use for URLs without a host. Defaults to a port on which the server listens.",
            kind="integer",
            reloadable=True,
        ),
        Parameter(
            "statusurl",
            "Status page URL",
            "The page that the monitor requests from the loopback address: a URL, or a path on this server.\n"
            "If neither statusurl nor testregex is set, any HTTP response counts as success.",
            reloadable=True,
        ),
        Parameter(
            "testregex",
            "Expected content of the status page",
            "A case-insensitive extended regular expression that must match a line of the status page.\n"
            "The default matches the closing html tag.",
            reloadable=True,
        ),
        Parameter(
            "client",
            "HTTP client",
            "Accepted for compatibility and ignored. The agent has a built-in HTTP client.",
            default="",
            reloadable=True,
        ),
        Parameter(
            "testurl",
            "URL for check level 10",
            "The URL or path that monitors with OCF_CHECK_LEVEL 10 request.",
            reloadable=True,
        ),
        Parameter(
            "testregex10",
            "Expected content for check level 10",
            "A regular expression that must match a line of the page at testurl.",
            reloadable=True,
        ),
        Parameter(
            "testconffile",
            "Test definition file",
            "A file that defines the test for check level 10, which keeps passwords out of the CIB. A test consists\n"
            "of the line 'test NAME', lines that begin with url, match, user and password, and the line 'end'.",
            reloadable=True,
        ),
        Parameter(
            "testname", "Name of the test", "The test to use from testconffile. Defaults to the first.", reloadable=True
        ),
        Parameter("options", "Options", "Additional command-line options for the server."),
        Parameter(
            "envfiles",
            "Environment files",
            "Space-separated list of shell scripts that set environment variables for the server.",
            default="/etc/apache2/envvars",
        ),
        Parameter(
            "use_ipv6",
            "Use IPv6",
            "Accepted for compatibility and ignored. The URL determines the IP version.",
            kind="boolean",
            default="false",
            reloadable=True,
        ),
    ),
    actions=(
        Action("start", 40),
        Action("stop", 60),
        Action("status", 30),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("reload-agent", 20),
        Action("meta-data", 5),
        Action("validate-all", 5),
    ),
    handlers={
        "start": _start,
        "stop": _stop,
        "monitor": _monitor,
        "reload-agent": lambda _: Exit.OK,  # only monitors use the reloadable parameters
        "validate-all": _check_node,
    },
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
