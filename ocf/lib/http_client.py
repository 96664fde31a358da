"""HTTP and TCP checks of a server on the local node.

The standard library's HTTP and TLS modules are imported on first use, because most monitors need neither.
"""

import base64
import contextlib
import errno
import io
import re
import socket
import string
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, urljoin
lazy import http.client
lazy import ssl
lazy from http.client import HTTPResponse
lazy from http.cookiejar import CookieJar
lazy from urllib.request import Request

_URL = re.compile(r"(https?)://(\[[^\]]+\]|[^:/?#@]*)(?::(\d{1,5}))?([/?][^#]*)?(?:#.*)?", re.IGNORECASE)
_CREDENTIALS = re.compile(r"(?<=://)([^/?#]*|[^:/?#\[]*:(?!\d{1,5}[/?#])[^@]*)@")
"""A password is not percent-encoded. It may contain `/`, `?` or `#`, unless its beginning then looks like a port."""
_ADDRESS = re.compile(r"(?:(\[[0-9a-f:.]+\]|[\w.-]+):)?(\d{1,5})", re.IGNORECASE | re.ASCII)
_PORT_MAX = 65_535
_PORTS = {"http": 80, "https": 443}
_PAGE_BYTES = 4 * 1024 * 1024
_READ_BYTES = 65_536
_HEADERS_MAX = 10_000
_REDIRECTS_MAX = 50
"""The same limit as in curl."""
_LOOPBACK = {socket.AF_INET: "127.0.0.1", socket.AF_INET6: "::1"}


class PageError(Exception):
    """A request produced no usable HTTP response. The message gives the reason."""


@dataclass(frozen=True, slots=True)
class Page:
    """An HTTP response."""

    status: int
    text: str

    @property
    def good(self) -> bool:
        """Whether the status code indicates success (2xx)."""
        return 200 <= self.status < 300


@dataclass(frozen=True, slots=True)
class Url:
    """The components of a URL."""

    scheme: str
    host: str
    port: int
    path: str
    user: str = ""


def read_url(text: str) -> Url:
    """Parse an http or https URL. Raise PageError for anything else."""
    user, plain = _split_credentials(text)
    found = _URL.fullmatch(plain)
    if found is None or not found[2] or int(found[3] or 0) > _PORT_MAX or any(each.isspace() for each in text):
        shown = "the value" if "@" in text else repr(text)  # It may contain a password.
        raise PageError(f"{shown} is not a URL: expected http://HOST[:PORT]/PATH")
    scheme = found[1].lower()
    path = found[4] or "/"
    port = int(found[3] or _PORTS[scheme])
    return Url(scheme, found[2].strip("[]"), port, path if path.startswith("/") else f"/{path}", user)


def without_credentials(text: str) -> str:
    """Remove the user name and password from a URL."""
    return _split_credentials(text)[1]


def _split_credentials(text: str) -> tuple[str, str]:
    found = _CREDENTIALS.match(text, text.find("://") + len("://"))
    return (found[1], text[: found.start()] + text[found.end() :]) if found else ("", text)


def read_address(text: str) -> Url:
    """Parse PORT or HOST:PORT. Raise PageError for anything else."""
    found = _ADDRESS.fullmatch(text)
    if found is None or not 0 < int(found[2]) <= _PORT_MAX:
        raise PageError(f"{text!r} is not a TCP address: expected PORT or HOST:PORT")
    return Url("tcp", (found[1] or "localhost").strip("[]"), int(found[2]), "")


def read_addresses(text: str) -> list[Url]:
    """Parse one or more TCP addresses, separated by commas. Raise PageError if one is invalid."""
    return [read_address(each.strip()) for each in text.split(",")]


def check_port(address: Url, limit_s: float) -> None:
    """Raise PageError unless the server accepts a connection, and then sends data or closes it.

    Connecting is not enough, because the kernel completes the handshake even for a frozen process.
    """
    with _translating_errors(address):
        try:
            with _connection(address, time.monotonic() + limit_s) as connection:
                connection.shutdown(socket.SHUT_WR)
                connection.recv(_READ_BYTES)
        except OSError as error:
            if error.errno not in (errno.ECONNRESET, errno.ENOTCONN):  # Some servers close with a reset.
                raise


def fetch(text: str, limit_s: float, user: str = "", *, follows_redirects: bool = True) -> Page:
    """Fetch a URL, following redirects within the same host. Raise PageError on failure.

    The request is sent from the loopback address, because status pages often accept only that address. This also
    ensures that the response cannot come from another node. `user` has the form NAME:PASSWORD.
    """
    deadline = time.monotonic() + limit_s
    first = read_url(text)
    cookies = CookieJar()
    for _ in range(_REDIRECTS_MAX + 1):
        url = read_url(text)
        with _translating_errors(url):
            request = Request(without_credentials(text), headers={"User-Agent": "pacekeeper", "Connection": "close"})
            if credentials := user or url.user or (first.user if url.port == first.port else ""):
                request.add_header("Authorization", f"Basic {base64.b64encode(credentials.encode()).decode()}")
            cookies.add_cookie_header(request)
            response, page = _get(url, dict(request.header_items()), deadline)
            cookies.extract_cookies(response, request)
        if not follows_redirects or not (text := _redirect_target(without_credentials(text), response)):
            return page
    raise PageError(f"port {first.port} of {first.host}: more than {_REDIRECTS_MAX} redirects")


def _redirect_target(text: str, response: HTTPResponse) -> str:
    """Return the URL to which a response redirects, or "" unless that is an http or https URL of the same host."""
    # The library leaves all headers after a malformed one in the payload. Browsers skip only the malformed one.
    unparsed = re.findall(r"(?im)^location:([^\r\n]*)", str(response.headers.get_payload()))
    location = response.headers.get("Location", unparsed[0] if unparsed else "").strip(" \t")
    if 300 <= response.status < 400 and location:
        with contextlib.suppress(PageError, ValueError):
            # The library decodes headers as Latin-1, so this restores the server's bytes.
            target = urljoin(text, quote(location, string.punctuation, "latin-1"))
            if read_url(target).host.lower() == read_url(text).host.lower():
                return target
    return ""


def _get(url: Url, headers: dict[str, str], deadline: float) -> tuple[HTTPResponse, Page]:
    """Send one GET request. A body that exceeds the size limit or ends early is returned as far as it was read."""
    # The library's own limits, 100 headers of 64 KiB, would reject valid responses. It has no public setting for them.
    vars(http.client).update(_MAXHEADERS=_HEADERS_MAX, _MAXLINE=_PAGE_BYTES)
    with _connection(url, deadline) as connection:
        client = http.client.HTTPConnection(url.host, url.port)
        client.default_port = _PORTS[url.scheme]
        client.sock = connection
        client.request("GET", quote(url.path, string.punctuation, errors="surrogateescape"), headers=headers)
        response = http.client.HTTPResponse(_BoundedReader(connection, deadline))  # type: ignore[arg-type]
        body = bytearray()
        try:
            response.begin()
            while response.status < 200:  # The library skips 100 Continue, but no other interim response.
                response.headers = None  # type: ignore[assignment]
                response.begin()
            with contextlib.suppress(http.client.IncompleteRead):
                while len(body) < _PAGE_BYTES and (received := response.read1(_READ_BYTES)):
                    body += received
        except http.client.HTTPException, ValueError, OverflowError:
            raise PageError("the response is not valid HTTP") from None
        finally:
            response.close()
    return response, Page(response.status, body.decode("utf-8", "replace"))


class _BoundedReader(io.RawIOBase):
    """Limits the duration and size of a whole response. A socket's timeout would start again with each byte."""

    def __init__(self, connection: socket.socket, deadline: float) -> None:
        self._connection = connection
        self._deadline = deadline
        self._bytes_left = 2 * _PAGE_BYTES  # Leaves room for headers and chunk sizes.

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:  # noqa: ANN401 (any writable buffer)
        _set_timeout(self._connection, self._deadline)
        count = self._connection.recv_into(buffer) if self._bytes_left > 0 else 0
        self._bytes_left -= count
        return count


@contextlib.contextmanager
def _translating_errors(url: Url) -> Iterator[None]:
    try:
        yield
    except TimeoutError:
        raise PageError(f"the request to port {url.port} of {url.host} timed out") from None
    except OSError as error:
        raise PageError(f"port {url.port} of {url.host}: {error.strerror or error}") from None
    except ValueError:  # Its message may quote a password.
        raise PageError(f"port {url.port} of {url.host}: the host name or a request header is invalid") from None


def _connection(url: Url, deadline: float) -> socket.socket:
    """Connect from the loopback address, trying each address of the host in turn."""
    wrong: OSError = OSError(f"cannot resolve {url.host}")
    for family, _, _, _, address in socket.getaddrinfo(url.host, url.port, type=socket.SOCK_STREAM):
        with socket.socket(family, socket.SOCK_STREAM) as plain:
            try:
                _set_timeout(plain, deadline)
                plain.bind((_LOOPBACK[family], 0))
                plain.connect(address)
            except OSError as error:
                wrong = error
                continue
            _set_timeout(plain, deadline)
            return _encrypted(plain, url.host) if url.scheme == "https" else plain.dup()
    raise wrong


def _set_timeout(connection: socket.socket, deadline: float) -> None:
    if (left_s := deadline - time.monotonic()) <= 0:
        raise TimeoutError
    connection.settimeout(left_s)


def _encrypted(plain: socket.socket, host: str) -> socket.socket:
    # The monitor checks only that the local server responds, so the certificate is not verified.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context.wrap_socket(plain, server_hostname=host.removesuffix("."))
