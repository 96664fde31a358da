"""An HTTP test client that is logged in to the console of a CIB file."""

from __future__ import annotations

from pathlib import Path

from starlette.testclient import TestClient

from console.web.application import application
from console.web.local_login import LocalAuthenticator
from console.web.security_middleware import RequestGuard
from manage.frontend.cib_source import FileOrigin
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.page_render_thread import PageThread
from manage.health import assessment

HOST = "127.0.0.1:7630"


class Browser(TestClient):
    """Sees a document. `words`: what the terminal has shown so far."""

    def __init__(self, path: Path, document: str, *, enters: bool = True) -> None:
        path.write_text(document, encoding="utf-8")
        self.words: list[str] = []
        entrance = LocalAuthenticator(SnapshotCache(FileOrigin(path, "now.xml"), assessment), "pk", self.words.append)
        super().__init__(RequestGuard(application(PageThread()), [HOST], entrance), f"http://{HOST}")
        if enters:
            assert self.get(f"/enter/{self.words[-1]}").status_code == 200


def looks_again(answer) -> bool:
    """Whether a page waits for something, as a browser without scripts finds it."""
    return 'http-equiv="refresh" content="2"' in answer.text
