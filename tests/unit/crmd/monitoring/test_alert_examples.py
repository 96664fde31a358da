"""The example alert agents, run against local mock servers and programs."""

import json
import os
import shutil
import socket
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

EXAMPLES = Path(__file__).parents[4] / "examples/alerts"
FAILED = {
    "kind": "resource", "node": "n1", "rsc": "vip", "task": "start", "interval": "0", "target_rc": "0", "status": "0",
    "rc": "1", "exec_time": "9", "desc": "error", "timestamp": "09:05", "version": "1",
}  # fmt: skip
QUIET = [FAILED | {"task": "monitor", "rc": "0", "desc": "ok"}, FAILED | {"task": "monitor", "desc": "Cancelled"}]


def run(example: str, recipient: str, event: dict[str, str], **attributes: str) -> subprocess.CompletedProcess[str]:
    told = {f"CRM_alert_{name}": value for name, value in (event | {"recipient": recipient}).items()}
    return subprocess.run(
        [EXAMPLES / example], env={"PATH": os.environ["PATH"], **told, **attributes}, capture_output=True, text=True,
        timeout=60, check=False,
    )  # fmt: skip


@pytest.mark.parametrize("example", sorted(path.name for path in EXAMPLES.iterdir()))
def test_missing_recipient_is_reported(example: str) -> None:
    done = run(example, "", FAILED)
    assert done.returncode == 1
    assert "recipient" in done.stdout + done.stderr


def test_file_agent_logs_one_line_per_relevant_event(tmp_path: Path) -> None:
    file = tmp_path / "events"
    node = {"kind": "node", "node": "n2", "desc": "lost", "timestamp": "09:06"}
    for event in (FAILED, *QUIET, node):
        assert run("to-file", str(file), event).returncode == 0
    assert file.read_text() == "09:05 start of vip on n1: error\n09:06 node n2 is now lost\n"


def test_a_mail_has_one_line_for_each_header(tmp_path: Path) -> None:
    program, mail = tmp_path / "sendmail", tmp_path / "mail"
    program.write_text(f'#!/bin/sh\necho "$@" >{tmp_path}/arguments\ncat >{mail}\n')
    program.chmod(0o755)
    event = {"kind": "attribute", "node": "n1", "attribute_name": "a", "attribute_value": "1\nBcc: other@example.com"}
    assert run("to-mail", "admin@example.com", event, sendmail=str(program), sender="ha@example.com").returncode == 0
    headers, _, text = mail.read_text().partition("\n\n")
    assert headers.splitlines() == [
        "To: admin@example.com", "Subject: a of n1 is now '1 Bcc: other@example.com'", "From: ha@example.com",
        "Auto-Submitted: auto-generated", "Content-Type: text/plain; charset=utf-8",
    ]  # fmt: skip
    assert "CRM_alert_attribute_name=a" in text
    assert (tmp_path / "arguments").read_text() == "-i -f ha@example.com -- admin@example.com\n"


@pytest.mark.parametrize("kind", ["service", "of-a-later-version"])
@pytest.mark.parametrize("example", ["to-file", "to-mail", "to-webhook"])
def test_other_alert_kinds_use_their_description(tmp_path: Path, example: str, kind: str) -> None:
    told, program = tmp_path / "told", tmp_path / "curl"
    program.write_text(f"#!/bin/sh\ncat >{told}\necho 204\n")
    program.chmod(0o755)
    recipient = "http://hook.invalid" if example == "to-webhook" else str(told)
    event = {"kind": kind, "desc": "db is down", "timestamp": "09:05"}
    done = run(example, recipient, event, sendmail=str(program), PATH=f"{tmp_path}:{os.environ['PATH']}")
    assert done.returncode == 0, done.stderr
    assert any(each in told.read_text() for each in ("09:05 db is down", "Subject: db is down", '"text": "db is down"'))


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is missing")
def test_a_webhook_gets_json() -> None:
    got: list[dict[str, str]] = []

    class Hook(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            got.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response({"/good": 204, "/moved": 302}.get(self.path, 500))
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    with HTTPServer(("127.0.0.1", 0), Hook) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}"
        assert [run("to-webhook", f"{url}/good", event, no_proxy="*").returncode for event in (FAILED, *QUIET)] == [
            0,
            0,
            0,
        ]
        assert run("to-webhook", f"{url}/bad", FAILED, no_proxy="*").returncode != 0
        moved = run("to-webhook", f"{url}/moved", FAILED, no_proxy="*")
        assert (moved.returncode, moved.stderr) == (22, "not delivered: the server answered with 302\n")
        server.shutdown()
    assert [each["text"] for each in got] == ["start of vip on n1: error"] * 3
    assert got[0]["rsc"] == "vip"


@pytest.mark.skipif(shutil.which("snmptrap") is None, reason="snmptrap is missing (Debian: snmp)")
def test_snmp_trap_describes_the_event() -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
        receiver.bind(("127.0.0.1", 0))
        receiver.settimeout(60)
        done = run("to-snmp", f"127.0.0.1:{receiver.getsockname()[1]}", FAILED, **{
            name: os.environ[name] for name in ("LD_LIBRARY_PATH",) if name in os.environ
        })  # fmt: skip
        assert done.returncode == 0, done.stderr
        trap = receiver.recv(65536)
    assert all(text in trap for text in (b"public", b"n1", b"vip", b"start", b"error"))


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("snmptrap") is None, reason="snmptrap is missing (Debian: snmp)")
@pytest.mark.parametrize("is_acknowledged", [True, False])
def test_snmp_inform_succeeds_only_when_acknowledged(is_acknowledged: bool) -> None:
    def acknowledge() -> None:
        """The same message as a Response instead of an InformRequest. Source: RFC 3416, 4.2.7."""
        inform, sender = receiver.recvfrom(65536)
        receiver.sendto(inform.replace(b"public\xa6", b"public\xa2"), sender)

    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
        receiver.bind(("127.0.0.1", 0))
        receiver.settimeout(60)
        if is_acknowledged:
            threading.Thread(target=acknowledge, daemon=True).start()
        done = run("to-snmp", f"127.0.0.1:{receiver.getsockname()[1]}", FAILED, inform="yes")
    assert (done.returncode == 0) == is_acknowledged, done.stderr
