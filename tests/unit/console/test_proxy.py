"""The console behind a reverse proxy: URL prefixes and forwarded headers."""

from __future__ import annotations

import asyncio
import re
import socket
import time
from pathlib import Path

import httpx2
import pytest
from starlette.testclient import TestClient
from uvicorn import Server
from uvicorn.middleware.proxy_headers import ProxyHeadersMiddleware

from console.privileged.web_settings import path_of, proxy_of
from console.web.peer_console_client import use_node_certificate
from console.web.server import configuration
from console.web.template_rendering import STATIC
from console.web.url_prefix import UrlPrefixMiddleware
from manage.access.certificates import issue_for_browsers, make_ca
from tests.unit.console.browsing import HOST, Browser
from tests.unit.console.clusters import HOSTILE, WELL
from tests.unit.console.living import house, user_line

ADDRESS = re.compile(r'(?:href|src|action)="([^"]*)"')


@pytest.mark.parametrize("sent_with_path", [True, False])
def test_all_page_urls_have_the_prefix(tmp_path: Path, sent_with_path: bool) -> None:
    inside = Browser(tmp_path / "cib.xml", HOSTILE, enters=False)
    browser = TestClient(UrlPrefixMiddleware(inside.app, "/ha"), f"http://{HOST}", follow_redirects=False)

    def get(address: str) -> httpx2.Response:
        """As a proxy passes it on."""
        return browser.get(address if sent_with_path else address.removeprefix("/ha") or "/")

    entered = get(f"/ha/enter/{inside.words[-1]}")
    assert entered.headers["location"] == "/ha/"
    seen, waiting = set(), ["/ha/"]
    while waiting and len(seen) < 25:
        address = waiting.pop(0)
        answer = get(address)
        seen.add(address)
        assert answer.status_code < 500, address
        if "text/html" in answer.headers.get("content-type", ""):
            found = [each.replace("&amp;", "&") for each in ADDRESS.findall(answer.text) if each]
            assert all(each.startswith(("/ha/", "#", "https://")) for each in found), found
            waiting += [each for each in found if each.startswith("/ha/") and each not in seen]
            assert "<script>alert" not in answer.text
    assert {"/ha/resources", "/ha/nodes"} <= seen


def test_all_script_urls_have_the_prefix() -> None:
    async def script(scope: object, receive: object, send: object) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/javascript")]})
        await send({"type": "http.response.body", "body": content})

    for name, (content, kind) in STATIC.items():
        if kind == "text/javascript":
            told = TestClient(UrlPrefixMiddleware(script, "/ha")).get("/ha/static/x").text
            outside = re.findall(r"""["'`]/(?!ha/)[^"'`]+""", told)
            assert outside == [], name
            assert len(told) == len(content.decode()) + 3 * told.count("/ha/")


def test_plain_http_rejects_logins_without_using_up_the_code(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, WELL, user_line("alice", "a")) as here:
            transport = httpx2.ASGITransport(ProxyHeadersMiddleware(here.guard, "127.0.0.1"))
            async with httpx2.AsyncClient(transport=transport, base_url="https://n1") as proxy:
                word, plain = here.people.new_login_code(int(time.time())), {"x-forwarded-proto": "http"}
                form = {"user": "alice", "password": "a"}
                for answer in (
                    await proxy.get(f"/enter/{word}", headers=plain),
                    await proxy.get("/", headers=plain, follow_redirects=True),
                    await proxy.post("/login", data=form, headers=plain | {"origin": "http://n1"}),
                ):
                    assert (answer.status_code, "set-cookie" in answer.headers) == (403, False)
                    assert "Logging in requires HTTPS" in answer.text
                ends_before = plain | {"sec-fetch-site": "none"}
                assert "set-cookie" in (await proxy.get(f"/enter/{word}", headers=ends_before)).headers

    asyncio.run(play())


def test_forwarded_addresses_are_trusted_only_from_the_proxy(tmp_path: Path) -> None:
    async def play(proxy: str) -> str:
        async with house(tmp_path, WELL, user_line("alice", "a")) as here:
            with socket.create_server(("127.0.0.1", 0)) as listener:
                server = Server(configuration(here.guard, proxy=proxy))
                serving = asyncio.create_task(server.serve([listener]))
                address = f"http://127.0.0.1:{listener.getsockname()[1]}"
                async with httpx2.AsyncClient(base_url=address) as browser:
                    headers = {"x-forwarded-for": "10.9.9.9, 10.1.1.1", "sec-fetch-site": "same-origin"}
                    await browser.post("/login", data={"user": "alice", "password": "a"}, headers=headers)
                server.should_exit = True
                await serving
            return str(here.notes[-1].fields["address"])

    assert asyncio.run(play("127.0.0.1")) == "10.1.1.1"  # what the browser itself has said before that is not believed
    assert asyncio.run(play("10.0.0.1")) == "127.0.0.1"
    assert asyncio.run(play("")) == "127.0.0.1"


def test_proxy_options_are_validated() -> None:
    assert (proxy_of("10.0.0.1"), path_of("/ha/console")) == ("10.0.0.1", "/ha/console")
    for wrong in ("proxy.example", "10.0.0.0/8", "*", ""):
        with pytest.raises(ValueError, match="does not appear to be"):
            proxy_of(wrong)
    for wrong in ("", "/", "ha", "/ha/", "//ha", "/../x", '/"', "/a b"):
        with pytest.raises(ValueError, match="expected one like /ha"):
            path_of(wrong)


def test_nodes_see_the_certificate_of_the_cluster_whatever_browsers_see(tmp_path: Path) -> None:
    import ssl

    (cluster, key), (company, other) = make_ca("cluster"), make_ca("company")
    (tmp_path / "cluster.pem").write_bytes(issue_for_browsers(cluster, key, ["n1"]))
    (tmp_path / "own.pem").write_bytes(issue_for_browsers(company, other, ["n1"]))
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(tmp_path / "own.pem")
    use_node_certificate(serving, str(tmp_path / "cluster.pem"))

    def trusts(authority: bytes, name: str) -> bool:
        asking = ssl.create_default_context(cadata=authority.decode())
        asking.check_hostname = name == "n1"
        (to, back), (there, here) = (ssl.MemoryBIO(), ssl.MemoryBIO()), (ssl.MemoryBIO(), ssl.MemoryBIO())
        client = asking.wrap_bio(to, back, server_hostname=name)
        server = serving.wrap_bio(there, here, server_side=True)
        for _ in range(4):
            for side, out, into in ((client, back, there), (server, here, to)):
                try:
                    side.do_handshake()
                except ssl.SSLWantReadError:
                    pass
                except ssl.SSLError:
                    return False
                into.write(out.read())
        return True

    assert trusts(company, "n1")
    assert not trusts(cluster, "n1")
    assert trusts(cluster, "node.pacekeeper.internal")
