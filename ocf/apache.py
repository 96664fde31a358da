"""Resource agent for the Apache web server, with the distribution's configuration or a custom one.

It accepts the parameters of the apache agent in resource-agents, so existing configurations work unchanged.
"""

import os
import re
import signal
import sys
from pathlib import Path

from ocf import agent, web_server
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.page_check import Check, check_url, expression, read_check
from ocf.shell_words import words_of
from ocf.system_programs import run
from ocf.web_server import PAGE_S, RunningServer, Server, StartCommand, base_of, find_program

_PROGRAMS = ("/usr/sbin/apache2", "/usr/sbin/httpd2", "/usr/sbin/httpd", "/usr/sbin/apache", "/usr/local/sbin/httpd")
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


def _configuration(call: Call) -> str:
    return call.text("configfile") or next((each for each in _CONFIGURATIONS if os.path.isfile(each)), "")


def _with_variables(call: Call, script: str) -> list[str]:
    """Return a command that runs a shell script with the variables from `envfiles`."""
    shell = f'export APACHE_CONFDIR="$1"; shift{_READ_VARIABLES}{script}'
    return ["/bin/sh", "-c", shell, "apache", os.path.dirname(_configuration(call)), call.text("envfiles")]


def _command(call: Call, program: str, *more: str) -> list[str]:
    """Return the command that runs Apache with its variables, its configuration and a fallback pid file."""
    pidfile = f"PidFile {call.state_directory}/apache-{call.instance}.pid"
    options = ["-C", pidfile, "-DSTATUS", *words_of(call, "options"), "-f", _configuration(call)]
    return [*_with_variables(call, 'exec "$@"'), program, *options, *more]


def _make_directories(call: Call) -> None:
    """Create Apache's runtime directories, without which the configuration test fails."""
    run(_with_variables(call, _MAKE_DIRECTORIES), "its directories can't be made")


def _server(call: Call) -> Server:
    program = find_program(call, _PROGRAMS)

    def plan() -> StartCommand:
        _check_files(call, program)
        text = run(_command(call, program, "-t", "-D", "DUMP_RUN_CFG"), "the configuration is refused")
        found = _PIDFILE.search(text)
        if found is None:
            fail(Exit.GENERIC, f"{program} does not tell its pid file")
        return StartCommand(_command(call, program), Path(found[1]))

    # On SIGWINCH, Apache stops accepting requests and exits after finishing the current ones.
    return Server("apache", program, plan, signal.SIGWINCH, "-f", _CONFIGURATIONS)


def _check_files(call: Call, program: str) -> None:
    configuration = _configuration(call)
    if not program:
        fail(Exit.NOT_INSTALLED, f"there is neither {call.text('httpd')} nor another Apache on this node")
    if not os.path.isfile(configuration):
        fail(Exit.NOT_INSTALLED, f"parameter configfile: there is no file {configuration or 'of a usual name'}")


def _validate(call: Call) -> None:
    for name in ("statusurl", "testurl"):
        check_url(name, call.text(name))
    for name in ("testregex", "testregex10"):
        expression(call.text(name))
    words_of(call, "options")


def _check(call: Call, found: RunningServer) -> None:
    """Fetch and check the page that is configured for the monitor's depth."""
    if call.check_level >= 10:
        _deeper_check(call, found).run(PAGE_S)
        return
    url, match = call.text("statusurl"), call.text("testregex")
    if not url and not match:
        # No status page is configured, so any HTTP response counts as success.
        web_server.answers(call, found, _STATUS_PAGE)
        return
    url = url or _STATUS_PAGE
    Check(base_of(call, found) + url if url.startswith("/") else url, match or _HTML).run(PAGE_S)


def _deeper_check(call: Call, found: RunningServer) -> Check:
    if file := call.text("testconffile"):
        return read_check(Path(file), call.text("testname"), base_of(call, found))
    url, match = call.text("testurl"), call.text("testregex10")
    if not url or not match:
        fail(Exit.NOT_CONFIGURED, "a monitor of level 10 needs testurl and testregex10, or testconffile")
    return Check(base_of(call, found) + url if url.startswith("/") else url, match)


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
    long="Starts and ends an Apache web server, and asks it for a page at each monitor. Its configuration may be that\n"
    "of the distribution or a file of its own. Keep the system from starting it too: systemctl disable apache2.\n"
    "A stop lets it finish its requests for half of the time that it has.",
    parameters=(
        Parameter(
            "configfile",
            "Configuration file",
            "The server's main file. Without it, the distribution's.",
            unique=True,
        ),
        Parameter(
            "httpd",
            "Program",
            "The server's program. Where it is not there, the distribution's is taken.",
            default="/usr/sbin/httpd",
        ),
        Parameter(
            "port",
            "Port",
            "The port at which monitors ask, for URLs without a host. Without it, one at which the server listens.",
            kind="integer",
            reloadable=True,
        ),
        Parameter(
            "statusurl",
            "Page of the monitor",
            "The page that a monitor looks at: a URL, or a path on this server. It is asked for from the loopback\n"
            "address. Without it, any answer of the server is good.",
            reloadable=True,
        ),
        Parameter(
            "testregex",
            "Content of that page",
            "An extended regular expression that a line of the page has to match, in any case; without it, the end\n"
            "of an HTML page.",
            reloadable=True,
        ),
        Parameter(
            "client",
            "HTTP client",
            "Accepted so that configurations move unchanged; the agent asks for pages itself.",
            default="",
            reloadable=True,
        ),
        Parameter("testurl", "Page at level 10", "The same for monitors of OCF_CHECK_LEVEL 10.", reloadable=True),
        Parameter("testregex10", "Content at level 10", "What a line of testurl has to match.", reloadable=True),
        Parameter(
            "testconffile",
            "File with tests",
            "Holds a test for level 10 that nobody else shall read: lines with test NAME, url, match, user, password,\n"
            "end.",
            reloadable=True,
        ),
        Parameter("testname", "Name of the test", "Which test of that file; the first without it.", reloadable=True),
        Parameter("options", "Options", "Further options for the start of the server."),
        Parameter(
            "envfiles",
            "Files with variables",
            "Files of the shell that set variables for the server, with spaces between them.",
            default="/etc/apache2/envvars",
        ),
        Parameter(
            "use_ipv6",
            "Use IPv6",
            "Accepted so that configurations move unchanged; the URL says which protocol is used.",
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
