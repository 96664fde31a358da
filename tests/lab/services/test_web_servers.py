"""Test the apache and nginx agents with the real servers, in private namespaces."""

import os
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.lab.agent_room import Result, room
from tests.lab.warm_agents import WarmAgents, warm_agents

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: network and mount namespaces"),
]
APACHE = """
ServerRoot {path}
ServerName localhost
Listen 127.0.0.1:{port}
ErrorLog {path}/error.log
DocumentRoot /run/www
{pidfile}
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
LoadModule status_module /usr/lib/apache2/modules/mod_status.so
<Location /server-status>
SetHandler server-status
</Location>
"""
NGINX = """
{pidfile}
events {{ }}
http {{
    access_log off;
    server {{
        listen 127.0.0.1:{port};
        root /run/www;
        location /nginx_status {{ stub_status; allow 127.0.0.1; deny all; }}
    }}
}}
"""
CLIENT = """
exec 3<>/dev/tcp/127.0.0.1/8080
printf 'GET /page.html HTTP/1.0\\r\\n' >&3
until ss -Htnp state established '( sport = :8080 )' | grep -q users; do sleep 0.05; done # it was accepted
echo ready
while ss -ltn | grep -q :8080; do sleep 0.1; done
printf '\\r\\n' >&3
cat <&3 >{path}/got
"""


@dataclass
class WebServer:
    """One kind of server in a room."""

    kind: str
    program: str
    agents: WarmAgents
    configuration: str

    @property
    def path(self) -> Path:
        return self.agents.place.path

    def configure(self, *, pidfile: str = "", port: int = 8080, name: str = "site") -> dict[str, str]:
        """The parameters for a configuration of its own."""
        directive = f"PidFile {pidfile}" if self.kind == "apache" else f"pid {pidfile};"
        file = self.path / f"{name}.conf"
        text = self.configuration.format(path=self.path, port=port, pidfile=directive if pidfile else "")
        file.write_text(text, encoding="utf-8")
        return {"configfile": str(file)}

    def do(self, actions: str, parameters: dict[str, str], **more: str) -> list[int]:
        return [self.agents.call(self.kind, action, parameters, **more).code for action in actions.split()]

    def call(self, action: str, parameters: dict[str, str], **more: str) -> Result:
        return self.agents.call(self.kind, action, parameters, **more)

    def pids(self) -> list[str]:
        """Its processes that have not ended, the main one first."""
        return self.agents.place.run(
            f"ps -C {self.program} -o pid=,stat= --sort=start_time,pid | awk '$2 !~ /^Z/ {{print $1}}'"
        ).split()


@pytest.fixture(params=["apache", "nginx"], scope="module")
def site(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[WebServer]:
    """A room for all tests of one kind; each leaves it without a server."""
    tmp_path = tmp_path_factory.mktemp(request.param)
    program = {"apache": "apache2", "nginx": "nginx"}[request.param]
    if shutil.which(program) is None:
        pytest.skip(f"{program} is not installed (Debian: apache2, nginx-light)")
    (tmp_path / "www").mkdir(mode=0o755)
    (tmp_path / "www/page.html").write_text("<html>\n<b>it works</b>\n</html>\n", encoding="utf-8")
    with room(tmp_path) as made:
        made.run("ip link set lo up; mount -t tmpfs run /run; mount -t tmpfs log /var/log")
        made.run("mkdir /run/lock /var/log/apache2 /var/log/nginx /run/www")
        made.run(f"mount --bind {tmp_path}/www /run/www")  # the way to the test's directory is for root alone
        with warm_agents(made) as agents:
            yield WebServer(request.param, program, agents, APACHE if request.param == "apache" else NGINX)


def test_start_monitor_and_stop_with_a_custom_configuration(site: WebServer) -> None:
    for pidfile in ("", f"{site.path}/own.pid"):
        parameters = site.configure(pidfile=pidfile)
        assert site.do("validate-all monitor stop start start monitor", parameters) == [0, 7, 0, 0, 0, 0]
        assert len(site.pids()) > 1
        assert site.do("stop stop monitor", parameters) == [0, 0, 7]
        assert site.pids() == []


def test_start_monitor_and_stop_with_debians_configuration(site: WebServer) -> None:
    site.agents.place.run("rm -rf /run/apache2 /run/lock/apache2")  # as after a boot
    assert site.do("monitor start monitor", {}) == [7, 0, 0]
    # a successor of this node's software has no note of it, and finds it all the same
    shutil.rmtree(site.path / "state")
    assert site.call("monitor", {}, probe="yes").code == 0
    assert site.do("stop monitor", {}) == [0, 7]
    assert site.pids() == []


def test_monitor_checks_the_configured_pages(site: WebServer) -> None:
    parameters = site.configure()
    tests = site.path / "tests"
    tests.write_text("test other\nurl /\nend\ntest mine\n# a page\nurl /page.html\nmatch it +works\nend\n")
    url, match, file, name, level = {
        "apache": ("testurl", "testregex10", "testconffile", "testname", "10"),
        "nginx": ("test20url", "test20regex", "test20conffile", "test20name", "20"),
    }[site.kind]
    assert site.do("start", parameters) == [0]

    def look(**more: str) -> Result:
        return site.call("monitor", parameters | more, OCF_CHECK_LEVEL=level)

    assert look(**{url: "/page.html", match: "IT[[:space:]]works"}) == (0, "")
    assert look(**{url: "http://localhost:8080/page.html", match: "it works"}) == (0, "")
    assert look(**{file: str(tests), name: "mine"}) == (0, "")
    assert look(**{url: "/page.html", match: "it sleeps"}).reason.endswith("has no line that matches 'it sleeps'")
    assert look(**{url: "/gone", match: "."}) == (1, "http://127.0.0.1:8080/gone returned HTTP status 404")
    assert look().code == 6
    assert look(**{file: str(tests), name: "other"}).code == 6
    assert site.do("stop", parameters) == [0]


def test_status_pages(site: WebServer) -> None:
    parameters = site.configure()
    assert site.do("start", parameters) == [0]
    if site.kind == "apache":
        assert site.do("monitor", parameters | {"statusurl": "/server-status", "testregex": "apache status"}) == [0]
        assert site.do("monitor", parameters | {"statusurl": "http://127.0.0.1:8081/"}) == [1]
    else:
        assert site.do("monitor", parameters, OCF_CHECK_LEVEL="10") == [0]
        assert site.do("monitor", parameters | {"port": "8081"}, OCF_CHECK_LEVEL="10") == [1]
        command = {"external_monitor30_cmd": f"test -e {site.path}/fine"}
        assert site.do("monitor", parameters | command, OCF_CHECK_LEVEL="30") == [1]
        site.configure(port=8082)
        assert site.do("reload", parameters) == [0]
        site.agents.place.run("for i in $(seq 100); do ss -ltn | grep -q :8082 && exit; sleep 0.1; done; exit 1")
    assert site.do("stop", parameters) == [0]


def test_start_and_stop_kill_orphaned_workers(site: WebServer) -> None:
    parameters = site.configure()
    for action in ("start", "stop"):
        assert site.do("start", parameters) == [0]
        master = site.pids()[0]
        site.agents.place.run(f"kill -STOP {' '.join(site.pids()[1:])}")
        site.agents.place.kill(master)
        assert site.call("monitor", parameters) == (7, f"process {master} has exited")
        assert site.pids()
        assert site.do(action, parameters) == [0]
        assert site.do("monitor", parameters) == [0 if action == "start" else 7]
    assert site.pids() == []


def test_stop_finds_the_server_after_its_parameters_change(site: WebServer) -> None:
    assert site.do("start", site.configure()) == [0]
    wrong = {"configfile": "/nowhere", "httpd": "/nowhere", "port": "http", "options": "it's"}
    assert site.call("monitor", wrong, probe="yes").code in (0, 1)
    assert site.do("stop stop", wrong) == [0, 0]
    assert site.pids() == []


def test_failed_start_reports_the_reason(site: WebServer) -> None:
    parameters = site.configure()
    assert site.call("start", {"configfile": "/nowhere"}) == (5, "parameter configfile: there is no file /nowhere")
    assert site.do("monitor stop", {"configfile": "/nowhere"}) == [7, 0]
    assert site.call("start", parameters | {"port": "http"}).code == 6
    with Path(parameters["configfile"]).open("a", encoding="utf-8") as file:
        file.write("Nonsense on;\n")
    refused = site.call("start", parameters)
    assert refused.code == 1
    assert "onsense" in refused.reason
    # somebody else has the port
    parameters = site.configure()
    assert site.do("start", parameters) == [0]
    second = site.call("start", site.configure(name="second"), OCF_RESOURCE_INSTANCE="second")
    assert second.code == 1
    assert "in use" in second.reason
    assert site.call("stop", site.configure(name="second"), OCF_RESOURCE_INSTANCE="second").code == 0
    assert site.do("monitor stop", parameters) == [0, 0]


def test_stop_lets_open_requests_finish(site: WebServer) -> None:
    parameters = site.configure()
    assert site.do("start", parameters) == [0]
    # a client that takes its time: the end of its request comes only when the stop has begun
    slow = site.path / "slow"
    slow.write_text(CLIENT.format(path=site.path), encoding="utf-8")
    client = site.agents.place.user(f"exec bash {slow}")
    assert site.do("stop", parameters) == [0]
    client.wait(10)
    assert "it works" in (site.path / "got").read_text(encoding="utf-8")


def test_monitor_reopens_rotated_logs_unless_the_configuration_is_invalid(site: WebServer) -> None:
    parameters, log = site.configure(), site.path / "error.log"
    file = Path(parameters["configfile"])
    good = file.read_text() + (f"error_log {log};\n" if site.kind == "nginx" else "")
    file.write_text(good)
    assert site.do("start monitor", parameters) == [0, 0]
    main = site.pids()[0]

    def open_files() -> str:
        return site.agents.place.run(f"ls -l /proc/{main}/fd")

    log.rename(f"{log}.1")
    assert site.do("monitor", parameters, probe="yes") == [0]
    file.write_text("nonsense;\n")
    assert site.do("monitor", parameters) == [0]
    assert f"{log}.1" in open_files()
    file.write_text(good)
    assert site.do("monitor monitor", parameters) == [0, 0]
    assert f"{log}\n" in open_files()
    log.unlink()
    assert site.do("monitor monitor", parameters) == [0, 0]
    assert f"{log}\n" in open_files()
    assert site.pids()[0] == main
    assert site.do("stop", parameters) == [0]
