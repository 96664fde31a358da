"""Starts both console processes without a cluster."""

from __future__ import annotations

import os
import pwd
import socket
import ssl
import subprocess
import sys
from pathlib import Path

import httpx2
import msgspec

from console.privileged.main_loop import Console
from ipc.files.node_directories import NodeDirectories
from ipc.module_command import module_command
from lab.namespaces.waiting import wait_for
from tests.unit.console.test_certificate_addresses import virtual_ip

WITHOUT_RIGHTS = "nobody"


def test_the_unprivileged_console_serves_under_its_prefix(tmp_path: Path) -> None:
    places = NodeDirectories(*(tmp_path / name for name in ("config", "state", "run", "log")))
    for directory in (places.config, places.state, places.run, places.log):
        directory.mkdir()
    options = (
        "--port",
        "0",
        "--address",
        "127.0.0.1",
        "--user",
        WITHOUT_RIGHTS,
        "--behind",
        "127.0.0.1",
        "--at",
        "/ha",
    )
    command, environment = module_command("console.privileged")
    environment = {**os.environ, **environment, **places.environment()}
    with subprocess.Popen([*command, *options], env=environment, stderr=subprocess.PIPE) as privileged:
        try:
            console = open_console(places, privileged)
            port = console.addresses[0].rpartition(":")[2]
            known = ssl.create_default_context(cafile=places.remote / "ca.pem")
            with httpx2.Client(base_url=f"https://localhost:{port}", verify=known, timeout=60) as browser:
                entered = browser.get(f"/ha/enter/{console.word}")
                assert (entered.status_code, entered.headers["location"]) == (303, "/ha/")
                page = browser.get("/ha/")
                assert (page.status_code, "crm cluster init" in page.text) == (503, True)
                assert browser.get("/login").status_code == 200
            if os.geteuid() == 0:
                owners = {Path(f"/proc/{each}").stat().st_uid for each in children(privileged.pid)}
                assert owners == {pwd.getpwnam(WITHOUT_RIGHTS).pw_uid}
        finally:
            privileged.terminate()
        assert privileged.wait() == 0


def test_a_new_virtual_ip_gets_a_certificate_without_a_restart(tmp_path: Path) -> None:
    places = NodeDirectories(tmp_path, tmp_path / "state", tmp_path, tmp_path)
    places.cib.mkdir(parents=True)
    code = "from console.privileged import __main__, main_loop; main_loop.CERTIFICATE_S = 0.2; __main__.main()"
    command = [sys.executable, "-c", code, "--port", "0", "--address", "127.0.0.1", "--user", WITHOUT_RIGHTS]
    with subprocess.Popen(command, env={**os.environ, **places.environment()}) as privileged:
        try:
            port = int(open_console(places, privileged).addresses[0].rpartition(":")[2])
            known = ssl.create_default_context(cafile=places.remote / "ca.pem")

            def certified_names() -> str:
                with known.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost") as s:
                    return str(s.getpeercert()["subjectAltName"])

            assert "192.0.2.77" not in certified_names()
            web_process = children(privileged.pid)
            resources = f"<resources>{virtual_ip(77)}</resources>"
            (places.cib / "cib.xml").write_text(f"<cib><configuration>{resources}</configuration></cib>")
            wait_for("the certificate has the new address", lambda: "192.0.2.77" in certified_names(), pause_s=0.1)
            assert children(privileged.pid) == web_process
        finally:
            privileged.terminate()


def open_console(places: NodeDirectories, privileged: subprocess.Popen[bytes]) -> Console:
    """What `crm console open` is told, once the privileged process listens."""
    while not places.console_socket.exists():
        assert privileged.poll() is None, privileged.communicate()
    with socket.socket(socket.AF_UNIX) as asking:
        while asking.connect_ex(str(places.console_socket)):
            pass
        asking.sendall(b"open\n")
        with asking.makefile("rb") as answer:
            return msgspec.json.decode(answer.readline(), type=Console)


def children(pid: int) -> list[str]:
    return Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
