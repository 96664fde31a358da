"""The uvicorn configuration shared by the node console and the single-user console."""

from __future__ import annotations

import asyncio

from starlette.types import ASGIApp
from uvicorn import Config
from uvicorn.protocols.http.h11_impl import H11Protocol, RequestResponseCycle
from uvicorn.server import ServerState

from console.web.connection_limits import CALLER, CONNECTIONS_MAX, Caller

HEAD_S = 10.0
"""The timeout for receiving all headers of a request."""
_HEAD_BYTES_MAX = 16 << 10


def configuration(
    application: ASGIApp, connections_max: int = CONNECTIONS_MAX, certificate: str = "", proxy: str = ""
) -> Config:
    """Return the uvicorn configuration.

    `certificate` is a PEM file with the key and chain. Without it, TLS is disabled. `proxy` is the address whose
    X-Forwarded headers are trusted.
    """
    return Config(
        application,
        loop="asyncio", http=HeaderTimeoutProtocol, ws="none", lifespan="off",
        log_config=None, access_log=False, server_header=False,
        proxy_headers=bool(proxy), forwarded_allow_ips=proxy or None,
        limit_concurrency=connections_max + 1, h11_max_incomplete_event_size=_HEAD_BYTES_MAX,
        timeout_graceful_shutdown=1, ssl_certfile=certificate or None,
    )  # fmt: skip


class HeaderTimeoutProtocol(H11Protocol):
    """An HTTP protocol with a header timeout. By itself, uvicorn waits indefinitely for incomplete headers."""

    def __init__(
        self,
        config: Config,
        server_state: ServerState,
        app_state: dict[str, object],
        _loop: asyncio.AbstractEventLoop | None = None,
        caller: Caller | None = None,
    ) -> None:
        """Create the HTTP protocol handler for one connection.

        `caller` is the connection's entry in the connection limit counters. It is made available to each request
        through the ASGI state.
        """
        super().__init__(config, server_state, app_state | {CALLER: caller}, _loop)
        self._caller = caller

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        super().connection_made(transport)
        self._late: asyncio.TimerHandle | None = None
        self._expect_request()

    def connection_lost(self, exc: Exception | None) -> None:
        if self._caller is not None:
            self._caller.release()
        if self._late is not None:
            self._late.cancel()
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        if self._is_waiting():
            self._expect_request()
        elif self._late is not None:
            # uvicorn closes idle connections cleanly, so that no request is lost.
            self._late.cancel()
            self._late = None

    def _expect_request(self) -> None:
        if self._late is None:
            self._late = self.loop.call_later(HEAD_S, self.transport.abort)

    def _is_waiting(self) -> bool:
        """Return whether no request is in progress."""
        cycle: RequestResponseCycle | None = self.cycle
        return cycle is None or cycle.response_complete
