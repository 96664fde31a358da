"""How browsers are served: what every server of ours has in common."""

from __future__ import annotations

import asyncio

from starlette.types import ASGIApp
from uvicorn import Config
from uvicorn.protocols.http.h11_impl import H11Protocol, RequestResponseCycle
from uvicorn.server import ServerState

from console.web.connection_limits import CALLER, CONNECTIONS_MAX, Caller

HEAD_S = 10.0
"""Within this time a request has to have come with all its headers."""
_HEAD_BYTES_MAX = 16 << 10


def configuration(
    application: ASGIApp, connections_max: int = CONNECTIONS_MAX, certificate: str = "", proxy: str = ""
) -> Config:
    """What uvicorn has to know.

    `certificate`: a file with key and certificates; without it there is no encryption. `proxy`: the address that is
    believed when it says for whom it asks.
    """
    return Config(
        application,
        loop="asyncio", http=PatientProtocol, ws="none", lifespan="off",
        log_config=None, access_log=False, server_header=False,
        proxy_headers=bool(proxy), forwarded_allow_ips=proxy or None,
        limit_concurrency=connections_max + 1, h11_max_incomplete_event_size=_HEAD_BYTES_MAX,
        timeout_graceful_shutdown=1, ssl_certfile=certificate or None,
    )  # fmt: skip


class PatientProtocol(H11Protocol):
    """HTTP for strangers: uvicorn itself would wait for ever for the rest of a request's headers."""

    def __init__(
        self,
        config: Config,
        server_state: ServerState,
        app_state: dict[str, object],
        _loop: asyncio.AbstractEventLoop | None = None,
        caller: Caller | None = None,
    ) -> None:
        """`caller`: what the connection counts as; requests have it in their state."""
        super().__init__(config, server_state, app_state | {CALLER: caller}, _loop)
        self._caller = caller

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """See asyncio.Protocol."""
        super().connection_made(transport)
        self._late: asyncio.TimerHandle | None = None
        self._expect_request()

    def connection_lost(self, exc: Exception | None) -> None:
        """See asyncio.Protocol."""
        if self._caller is not None:
            self._caller.leaves()
        if self._late is not None:
            self._late.cancel()
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        """See asyncio.Protocol."""
        super().data_received(data)
        if self._is_waiting():
            self._expect_request()
        elif self._late is not None:
            # The server itself ends a connection that rests between requests: in good order, so that none gets lost.
            self._late.cancel()
            self._late = None

    def _expect_request(self) -> None:
        if self._late is None:
            self._late = self.loop.call_later(HEAD_S, self.transport.abort)

    def _is_waiting(self) -> bool:
        """Whether no request is under way."""
        cycle: RequestResponseCycle | None = self.cycle
        return cycle is None or cycle.response_complete
