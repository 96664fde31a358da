"""Authentication, host checks and security headers of the single-user console."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.console.browsing import HOST, Browser
from tests.unit.console.clusters import WELL


@pytest.fixture(scope="module")
def visitor(tmp_path_factory: pytest.TempPathFactory) -> Browser:
    """One that was let in."""
    return Browser(tmp_path_factory.mktemp("console") / "cib.xml", WELL)


def test_a_login_code_works_once(tmp_path: Path) -> None:
    visitor = Browser(tmp_path / "cib.xml", WELL, enters=False)
    first = visitor.words[-1]
    assert visitor.get("/").status_code == 403
    assert visitor.head(f"/enter/{first}").status_code == 403  # a preview of a link must not use it up
    assert visitor.get(f"/enter/{first}").url.path == "/"
    assert visitor.get("/").status_code == 200
    visitor.cookies.clear()
    assert visitor.get(f"/enter/{first}").status_code == 403
    assert visitor.get("/api/v1/health").status_code == 403
    assert visitor.get(f"/enter/{visitor.words[-1]}").status_code == 200
    assert len(visitor.words) == 3


def test_an_unknown_host_header_is_rejected(visitor: Browser) -> None:
    for host in ("shop.example", "127.0.0.1", "127.0.0.1:80", f"{HOST}.example", ""):
        answer = visitor.get("/", headers={"host": host})
        assert answer.status_code == 421
        assert "shop" not in answer.text


def test_unsupported_and_cross_origin_writes_are_rejected(visitor: Browser) -> None:
    for method in ("POST", "PUT", "DELETE", "PATCH", "OPTIONS"):
        assert visitor.request(method, "/").status_code == 403
        answer = visitor.request(method, "/", headers={"origin": f"http://{HOST}"})
        assert (answer.status_code, set(answer.headers["allow"].split(", "))) == (405, {"GET", "HEAD"})
        for foreign in (
            {"origin": "http://shop.example"},
            {"origin": f"http://{HOST}", "sec-fetch-site": "cross-site"},
        ):
            assert visitor.request(method, "/", headers=foreign).status_code == 403


def test_every_response_has_security_headers(visitor: Browser) -> None:
    for address in ("/", "/nothing", "/api/v1/health", "/enter/wrong", "/static/style.css"):
        headers = visitor.get(address).headers
        assert headers["content-security-policy"].startswith("default-src 'none'; script-src 'self'; style-src 'self'")
        assert headers["x-content-type-options"] == "nosniff"
        assert ("immutable" if "static" in address else "no-store") in headers["cache-control"]
        assert "access-control-allow-origin" not in headers
