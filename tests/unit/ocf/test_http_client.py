"""HTTP checks against scripted servers on the loopback address."""

import base64
import contextlib
import socket
import socketserver
import ssl
import sys
import threading
import time
from pathlib import Path

import pytest

from ipc.system.programs import run_program
from ocf.agent import AgentError
from ocf.lib.http_client import PageError, fetch
from ocf.lib.web_server import require_response
from ocf.page_check import Check

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nready"
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
LIMIT_S = 10


def redirect(location: bytes, status: int = 302, headers: bytes = b"") -> bytes:
    return b"HTTP/1.1 %d X\r\nLocation: %s\r\n%sContent-Length: 0\r\n\r\n" % (status, location, headers)


class Handler(socketserver.StreamRequestHandler):
    """Sends the server's next answer, which is a byte string or an iterator of them."""

    def handle(self):
        with contextlib.suppress(OSError):
            self.server.requests.append(b"".join(iter(lambda: self.rfile.readline().removeprefix(b"\r\n"), b"")))
            self.server.clients.append(self.client_address[0])
            answer = self.server.answers.pop(0)
            for part in [answer] if isinstance(answer, bytes) else answer:
                self.wfile.write(part)


@pytest.fixture
def serve():
    with contextlib.ExitStack() as stack:

        def start(*answers, host="127.0.0.1", tls=None):
            server = stack.enter_context(socketserver.TCPServer((host, 0), Handler))
            if tls:
                server.socket = tls.wrap_socket(server.socket, server_side=True)
            server.answers = list(answers)
            server.requests = []
            server.clients = []
            server.port = server.server_address[1]
            server.url = f"http://{host}:{server.port}"
            threading.Thread(target=server.serve_forever, args=(0.01,)).start()
            stack.callback(server.shutdown)
            return server

        yield start


@pytest.mark.parametrize(
    ("location", "path"),
    [
        (b"login.php", b"/shop/login.php"),
        (b"./login", b"/shop/login"),
        (b"../login#form", b"/login"),
        (b"?page=login", b"/shop/index?page=login"),
        (b"/a%20b?next=http://x/&c=[1] ", b"/a%20b?next=http://x/&c=[1]"),
        (b"/log in", b"/log%20in"),
        ("/voilà".encode(), b"/voil%C3%A0"),
        (b"/caf\xe9", b"/caf%E9"),
        (b"//localhost:PORT/login", b"/login"),
        (b"HTTP://LocalHost:PORT/login", b"/login"),
    ],
)
def test_a_redirect_is_resolved_against_the_requested_url(serve, location, path):
    server = serve()
    server.answers = [redirect(location.replace(b"PORT", b"%d" % server.port)), OK]
    assert fetch(f"http://localhost:{server.port}/shop/index?a=1", LIMIT_S).text == "ready"
    assert server.requests[1].startswith(b"GET %s HTTP/1.1\r\n" % path)


def test_a_long_chain_of_all_kinds_of_redirects_is_followed(serve):
    server = serve(*(redirect(b"/next", status) for status in (300, 301, 302, 303, 307, 308) * 3), OK)
    assert fetch(server.url, LIMIT_S).good


def test_a_redirect_is_followed_after_a_malformed_header(serve):
    server = serve(b"HTTP/1.1 302 Found\r\nStatus Code: 302\r\nLocation: /login\r\n\r\n", OK)
    assert fetch(server.url, LIMIT_S).good


def test_a_redirect_returns_its_cookie(serve):
    server = serve(redirect(b"/", headers=b"Set-Cookie: session=1; HttpOnly\r\n"), OK, OK)
    assert fetch(server.url, LIMIT_S).good
    assert fetch(server.url, LIMIT_S).good
    assert [b"Cookie: session=1\r\n" in each for each in server.requests] == [False, True, False]


@pytest.mark.parametrize(
    "location", ["OTHER/", "file:///dev/null", "ftp://127.0.0.1:PORT/", "data:,ready", "http://[", ""]
)
def test_a_redirect_to_another_host_or_scheme_is_not_followed(serve, location):
    server, other = serve(), serve(OK, host="127.0.0.2")
    server.answers = [redirect(location.replace("OTHER", other.url).replace("PORT", str(server.port)).encode())]
    assert fetch(server.url, LIMIT_S).status == 302
    assert (len(server.requests), other.requests) == (1, [])


def test_credentials_in_the_url_follow_a_redirect_only_to_the_same_port(serve):
    server, other = serve(), serve(OK)
    server.answers = [redirect(b"/a"), redirect(server.url.encode()), redirect(other.url.encode())]
    assert fetch(server.url.replace("//", "//me:100%41@"), LIMIT_S).good
    header = b"Authorization: Basic " + base64.b64encode(b"me:100%41")
    assert [header in each for each in server.requests + other.requests] == [True, True, True, False]


def test_any_response_satisfies_a_web_server_without_a_status_page(serve):
    class CallWithoutParameters:
        def text(self, _name):
            return ""

    server = serve(redirect(b"/"))
    server.base = server.url
    require_response(CallWithoutParameters(), server, "/")
    assert len(server.requests) == 1


ANSWERS = {
    "chunked": CHUNKED + b"2;note=1\r\nre\r\n3\r\nady\r\n0\r\nTrailer: 1\r\n\r\n",
    "without the last chunk": CHUNKED + b"5\r\nready\r\n",
    "shorter than announced": b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999999\r\n\r\nready",
    "continue": b"HTTP/1.1 100 Continue\r\n\r\n" + OK,
    "early hints": b"HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + OK,
    "HTTP/1.0": b"HTTP/1.0 200 OK\r\n\r\nready",
    "no reason phrase": b"HTTP/1.1 200\r\n\r\nready",
    "line feeds": b"HTTP/1.0 200 OK\nServer: x\n\nready",
    "many headers": OK.replace(b"OK\r\n", b"OK\r\n" + b"Set-Cookie: a=b\r\n" * 500),
    "long header": OK.replace(b"OK\r\n", b"OK\r\nContent-Security-Policy: " + b"x" * 200_000 + b"\r\n"),
}


@pytest.mark.parametrize("name", ANSWERS)
def test_the_page_is_read_from_each_form_of_response(serve, name):
    page = fetch(serve(ANSWERS[name]).url, LIMIT_S)
    assert (page.status, page.text) == (200, "ready")


def test_a_complete_response_passes_while_the_connection_stays_open(serve):
    finished = threading.Event()

    def answer():
        yield OK
        finished.wait(LIMIT_S)

    try:
        assert fetch(serve(answer()).url, LIMIT_S / 2).good
    finally:
        finished.set()


def endless(head: bytes, part: bytes, pause_s: float = 0):
    yield head
    deadline = time.monotonic() + LIMIT_S
    while time.monotonic() < deadline:
        yield part
        time.sleep(pause_s)


@pytest.mark.parametrize(
    ("head", "part"),
    [(b"HTTP/1.0 200 OK\r\n\r\n", b"x" * 4096), (CHUNKED, b"1000\r\n" + b"x" * 4096 + b"\r\n")],
    ids=["plain", "chunked"],
)
def test_a_large_page_is_cut_at_the_size_limit(serve, head, part):
    page = fetch(serve(endless(head, part)).url, LIMIT_S)
    assert page.good
    assert len(page.text) // 2**20 == 4


@pytest.mark.parametrize(
    ("head", "part"),
    [
        (b"", b""),
        (b"HTTP/1.1 200 ", b"x"),
        (b"HTTP/1.1 200 OK\r\n", b"A: b\r\n"),
        (b"", b"HTTP/1.1 103 Early Hints\r\n\r\n"),
        (b"HTTP/1.0 200 OK\r\n\r\n", b"x"),
        (CHUNKED, b"0"),
    ],
    ids=["silence", "status", "headers", "interim responses", "body", "chunk size"],
)
def test_a_trickling_server_fails_at_the_deadline(serve, head, part):
    server = serve(endless(head, part, 0.02) if part else iter(lambda: time.sleep(1), None))
    began = time.monotonic()
    with pytest.raises(PageError, match="timed out"):
        fetch(server.url, 0.3)
    assert time.monotonic() - began < LIMIT_S / 2


def test_all_redirects_share_the_deadline(serve):
    def slow():
        time.sleep(0.1)
        yield redirect(b"/")

    with pytest.raises(PageError, match="timed out"):
        fetch(serve(*(slow() for _ in range(10)), OK).url, 0.3)


def test_a_silent_tls_server_fails_at_the_deadline():
    with socket.create_server(("127.0.0.1", 0)) as listener, pytest.raises(PageError, match="timed out"):
        fetch(f"https://127.0.0.1:{listener.getsockname()[1]}/", 0.3)


@pytest.mark.parametrize("answer", [b"", b"220 ready\r\n", CHUNKED + b"-" + b"f" * 30 + b"\r\nx"])
def test_another_protocol_fails(serve, answer):
    with pytest.raises(PageError, match="not valid HTTP"):
        fetch(serve(answer).url, LIMIT_S)


def test_tls_sends_the_server_name_and_accepts_any_certificate(serve, tmp_path):
    pem = tmp_path / "server.pem"
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", "-"]
    pem.write_text(run_program(["openssl", "req", "-x509", *key, "-subj", "/CN=other"]).output)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem)
    names = []
    context.sni_callback = lambda _socket, name, _context: names.append(name)
    secure = serve(OK, OK, tls=context)
    plain = serve(redirect(b"https://localhost:%d/" % secure.port))
    assert fetch(f"http://localhost:{plain.port}/", LIMIT_S).text == "ready"
    assert fetch(f"https://127.0.0.1:{secure.port}/", LIMIT_S).text == "ready"
    assert names == ["localhost", None]


def test_the_request_comes_from_loopback_and_ignores_proxies(serve, monkeypatch):
    server, proxy = serve(OK, host="127.0.0.2"), serve(OK)
    monkeypatch.setenv("http_proxy", proxy.url)
    monkeypatch.setenv("no_proxy", "")
    assert fetch(f"{server.url}/größe", LIMIT_S).good
    assert (server.clients, proxy.clients) == (["127.0.0.1"], [])
    assert server.requests[0].startswith(b"GET /gr%C3%B6%C3%9Fe ")


@pytest.mark.parametrize(
    ("path", "answers", "message"),
    [
        ("/", [redirect(b"/")] * 51, "more than 50 redirects"),
        ("/", [b"HTTP/1.0 503 X\r\n\r\n"], "returned HTTP status 503"),
        ("/", [OK], "has no line that matches"),
        ("/a b", [], "is not a URL"),
    ],
)
def test_messages_omit_the_password(serve, path, answers, message):
    with pytest.raises(AgentError) as caught:
        Check(serve(*answers).url.replace("//", "//me:secret@") + path, "absent").run(LIMIT_S)
    assert message in caught.value.reason
    assert "secret" not in caught.value.reason


def test_agents_do_not_import_the_http_library():
    script = "import sys, ocf.apache, ocf.nginx, lrmd.systemd.operation; print('http.client' in sys.modules)"
    assert run_program([sys.executable, "-c", script], cwd=Path(__file__).parents[3]).output == "False\n"
