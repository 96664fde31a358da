"""The unprivileged web process of a node's console.

The privileged process starts it with two JSON arguments, defined in `console.privileged.web_settings`. It drops
privileges before it reads any network input, and exits when the privileged process does.
"""

from __future__ import annotations

import asyncio
import inspect
import os
import signal
import socket
import sys

import msgspec
from uvicorn import Config, Server

from console.preloading import preload
from console.privileged.client import PrivilegedClient
from console.privileged.web_settings import InheritedDescriptors, WebSettings
from console.web import template_rendering
from console.web.application import application
from console.web.cluster_subscriptions import Subscriptions
from console.web.connection_limits import ConnectionLimits
from console.web.listener import accept_connections
from console.web.login import NodeAuthenticator
from console.web.peer_console_client import Peers, use_node_certificate
from console.web.security_middleware import RequestGuard
from console.web.server import configuration
from console.web.url_prefix import UrlPrefixMiddleware
from crmd.remote_access.login_limits import block_of
from ipc.log.record import Note, render
from manage.frontend.page_render_thread import PageThread
from manage.installation.system.permission_check import first_unreadable


async def serve(handed: InheritedDescriptors, how: WebSettings) -> None:
    """Serve HTTPS until the privileged process exits or this process is terminated."""
    privileged, engine = PrivilegedClient(socket.socket(fileno=handed.channel)), PageThread()
    listener = socket.socket(fileno=handed.port)
    peers = Peers(privileged, listener.getsockname()[1], how.addresses)
    subjects = Subscriptions(how.node, privileged, engine, peers)
    guard = RequestGuard(application(engine, handed.memory), (), NodeAuthenticator(privileged, subjects))
    answering = UrlPrefixMiddleware(guard, how.path) if how.path else guard
    config, certificates = configuration(answering, proxy=how.proxy), socket.socket(fileno=handed.certificates)
    config.load()
    _load_certificates(certificates, config)
    asyncio.get_running_loop().add_reader(certificates, _reload_certificates, certificates, config)
    template_rendering.load_all()
    if os.geteuid() == 0 and first_unreadable(how.uid, how.gid, inspect.getfile(Server)):
        preload()  # This takes about 25 MiB, so it is skipped if the files stay readable.
    _drop_privileges(how.uid, how.gid)
    server = Server(config)
    resting = asyncio.create_task(subjects.close_idle())
    serving = asyncio.create_task(server.serve([]))
    callers = ConnectionLimits([block_of(how.proxy)] if how.proxy else ())
    taking = asyncio.create_task(accept_connections(listener, server, callers))
    await asyncio.wait(
        (serving, taking, asyncio.create_task(privileged.gone.wait())), return_when=asyncio.FIRST_COMPLETED
    )
    taking.cancel()
    server.should_exit = True
    await serving
    resting.cancel()
    await subjects.end()


def _load_certificates(channel: socket.socket, config: Config) -> None:
    """Receive the certificates, and use them for new connections. Raises EOFError or OSError.

    Open connections, drafts and running actions are not affected.
    """
    _, descriptors, _, _ = socket.recv_fds(channel, 1, 2)
    if not descriptors:
        raise EOFError
    try:
        for_browsers, for_nodes = (f"/proc/self/fd/{each}" for each in descriptors)
        renewed = configuration(config.loaded_app, certificate=for_browsers)
        renewed.load()
        assert renewed.ssl is not None
        use_node_certificate(renewed.ssl, for_nodes)
        config.ssl = renewed.ssl
    finally:
        for each in descriptors:
            os.close(each)


def _reload_certificates(channel: socket.socket, config: Config) -> None:
    try:
        _load_certificates(channel, config)
    except EOFError:
        asyncio.get_running_loop().remove_reader(channel)
    except OSError as error:
        text = f"Cannot load a new console certificate; keeping the old one: {error}"
        sys.stderr.write(f"{render(Note('error', 'console.certificate', text))}\n")


def _drop_privileges(uid: int, gid: int) -> None:
    """Permanently switch to the given user and group, if running as root."""
    if os.geteuid() == 0:
        os.setgroups([])
        os.setresgid(gid, gid, gid)
        os.setresuid(uid, uid, uid)


def main(arguments: list[str]) -> int:
    """Run the console's web process and return its exit status."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The privileged process handles Ctrl-C.
    handed, how = arguments
    asyncio.run(
        serve(msgspec.json.decode(handed, type=InheritedDescriptors), msgspec.json.decode(how, type=WebSettings))
    )
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
