"""Remote node connections over real TLS on loopback, and the relay of tool requests over a real socket."""

import asyncio
import socket
from contextlib import asynccontextmanager, closing

import pytest

from cib.configuration import MachineAddress
from crmd.daemon import remote_node_stream
from crmd.daemon.remote_node_connector import RemoteNodeConnector, UntrustedRemoteNode
from crmd.messages import Done, FromBundle, UpdateAttribute
from crmd.remote_access.remote_node_certificates import DIRECTORY, machine_context
from crmd.remote_messages import Here, Knock, Owned, ToolBytes, Trust
from crmd.wire import decode_reply, encode
from ipc import exit_codes
from ipc.transport import unix_sockets
from manage.access.remote_node_certificates import issue_for, provide_authority
from remoted import cli_request_relay, tls_listener
from remoted.trusted_ca_certificates import change_trust

WAIT_S = 30
GOODBYE = bytes((21, 3, 3, 0, 2, 1, 0))
"""The alert close_notify, with which Pacemaker's daemon answers. Source: RFC 8446, 6.1."""


def run(work):
    asyncio.run(asyncio.wait_for(work, WAIT_S))


@asynccontextmanager
async def machine(config):
    """Its address, its fingerprint, and its ends of links."""
    provide_authority(config)
    files, fingerprint = issue_for(config, "db7")
    for name, content in files.items():
        (config / DIRECTORY / name).touch(mode=0o600)
        (config / DIRECTORY / name).write_bytes(content)
    links = asyncio.Queue()
    with socket.create_server(("127.0.0.1", 0)) as bound:
        bound.setblocking(False)
        taking = tls_listener.MemberListener(machine_context(config), links.put_nowait, lambda _: None)
        task = asyncio.create_task(taking.run(bound))
        yield MachineAddress("localhost", bound.getsockname()[1]), fingerprint, links
        task.cancel()
        await asyncio.sleep(2 * remote_node_stream.LINGER_S)


def begun(stream):
    heard = asyncio.Queue()
    stream.begin(heard.put_nowait, heard.put_nowait)
    return heard


def test_idle_connections_do_not_block_members_and_final_messages_arrive(tmp_path, monkeypatch):
    monkeypatch.setattr(tls_listener, "HANDSHAKES_MAX", 4)

    async def scene():
        async with machine(tmp_path) as (address, fingerprint, links):
            strangers = [await asyncio.open_connection("127.0.0.1", address.port) for _ in range(10)]
            here = await RemoteNodeConnector(tmp_path).dial("db7", address, fingerprint)
            here.send(Knock())
            there = await links.get()
            assert await begun(there).get() == Knock()
            there.send(Owned("no"))
            there.close()
            heard = begun(here)
            assert [await heard.get(), await heard.get()] == [Owned("no"), "the peer closed the connection"]
            assert await strangers[0][0].read() == b""
            for _, writer in strangers:
                writer.close()

    run(scene())


def test_flooding_node_is_throttled_and_invalid_data_closes_the_connection(tmp_path, monkeypatch):
    monkeypatch.setattr(remote_node_stream, "BURST", 100)

    async def scene():
        async with machine(tmp_path) as (address, fingerprint, links):
            here = await RemoteNodeConnector(tmp_path).dial("db7", address, fingerprint)
            with closing(await links.get()) as there:
                heard, began = begun(here), asyncio.get_running_loop().time()
                for message in (*[Here()] * 300, Knock(), Here()):
                    there.send(message)
                assert [await heard.get() for _ in range(300)] == [Here()] * 300
                assert asyncio.get_running_loop().time() - began > 190 / remote_node_stream.EACH_SECOND
                assert "invalid message" in await heard.get()

    run(scene())


def test_invalid_ca_does_not_replace_the_current_ca(tmp_path):
    provide_authority(tmp_path)
    file = tmp_path / DIRECTORY / "ca.pem"
    before = file.read_bytes()
    for text in ("", "words", "ü", before.decode()[:-100], before.decode() * 1000):
        with pytest.raises(ValueError, match=r"not a certificate|more than"):
            change_trust(tmp_path, Trust(text, alone=True))
    assert file.read_bytes() == before


def test_wrong_peer_is_reported_with_advice(tmp_path):
    async def goodbye(reader, writer):
        await reader.read(4096)
        writer.write(GOODBYE)
        await reader.read()
        writer.close()

    async def scene():
        provide_authority(tmp_path / "other")
        async with (
            machine(tmp_path) as (address, fingerprint, links),
            await asyncio.start_server(goodbye, "127.0.0.1") as other,
        ):
            pacemaker = MachineAddress(*other.sockets[0].getsockname())
            for config, where, certificate, said in (
                (tmp_path, address, "", "no certificate is registered for db7"),
                (tmp_path / "none", address, fingerprint, "member.pem"),
                (tmp_path, address, "00", "a certificate that does not belong to db7"),
                (tmp_path / "other", address, fingerprint, "not valid in this cluster"),
                (tmp_path, pacemaker, fingerprint, "pacemaker_remoted"),
            ):
                with pytest.raises(UntrustedRemoteNode, match=f"{said}.*crm cluster add --remote"):
                    await RemoteNodeConnector(config).dial("db7", where, certificate)
            while not links.empty():
                links.get_nowait().close()

    run(scene())


def test_requests_are_resent_to_the_next_owner_except_increments(tmp_path, monkeypatch):
    monkeypatch.setattr(cli_request_relay, "HOLD_S", 0.05)

    async def scene():
        relay, first, second = cli_request_relay.ToolRelay(), asyncio.Queue(), asyncio.Queue()
        requests = [UpdateAttribute(n, "", "a", value, "reboot") for n, value in enumerate(("1", "value++", "3"), 1)]
        async with await unix_sockets.serve(tmp_path / "crmd.socket", relay.serve):
            with closing(await unix_sockets.connect(tmp_path / "crmd.socket")) as tool:
                relay.owner_changed(first.put_nowait)
                for request in requests:
                    tool.send(encode(request))
                    await first.get()
                relay.owner_changed(None)
                relay.owner_changed(second.put_nowait)
                again = [second.get_nowait() for _ in range(second.qsize())]
                assert [each.payload for each in again] == [encode(requests[0]), encode(requests[2])]
                relay.answered(ToolBytes(again[0].channel, encode(Done(1))))
                relay.owner_changed(None)
                answers = [decode_reply(await tool.receive()) for _ in requests]
        told = [(each.id, getattr(each, "rc", 0)) for each in answers]
        assert told == [(2, exit_codes.TIMEOUT), (1, 0), (3, exit_codes.DISCONNECT)]

    run(scene())


def test_container_identity_is_sent_first_to_each_owner(tmp_path):
    async def scene():
        relay, first, second = cli_request_relay.ToolRelay(), asyncio.Queue(), asyncio.Queue()
        said = [encode(FromBundle(0, "b-0")), encode(UpdateAttribute(1, "", "standby", "on", "reboot"))]
        async with await unix_sockets.serve(tmp_path / "crmd.socket", relay.serve):
            with closing(await unix_sockets.connect(tmp_path / "crmd.socket")) as tool:
                relay.owner_changed(first.put_nowait)
                for payload in said:
                    tool.send(payload)
                    assert (await first.get()).payload == payload
                relay.owner_changed(second.put_nowait)
                assert [second.get_nowait().payload for _ in range(second.qsize())] == said

    run(scene())
