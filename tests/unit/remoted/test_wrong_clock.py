"""Links to a remote node whose clock is behind, over real TLS on loopback."""

import asyncio
from datetime import UTC, datetime, timedelta

from crmd.daemon.remote_node_connector import RemoteNodeConnector
from crmd.remote_access.credential_files import CA, CA_KEY
from crmd.remote_access.remote_node_certificates import DIRECTORY, MEMBER
from crmd.remote_messages import Knock
from ipc.log.rate_limit import RateLimitedLog
from manage.access import certificates
from tests.unit.remoted.test_links import begun, machine, run


class ThreeDaysAhead(datetime):
    @classmethod
    def now(cls, tz=None):
        return datetime.now(tz) + timedelta(days=3)


def test_certificates_are_accepted_before_the_day_on_which_they_were_issued(tmp_path, monkeypatch):
    monkeypatch.setattr(certificates, "datetime", ThreeDaysAhead)

    async def scene():
        async with machine(tmp_path) as (address, fingerprint, links):
            member = await RemoteNodeConnector(tmp_path).dial("db7", address, fingerprint)
            member.send(Knock())
            remote = await links.get()
            assert await begun(remote).get() == Knock()
            member.close()
            remote.close()

    run(scene())


def test_both_ends_name_the_clock_if_a_certificate_of_an_earlier_release_is_not_yet_valid(tmp_path, monkeypatch):
    async def scene():
        notes, files = asyncio.Queue(), tmp_path / DIRECTORY
        monkeypatch.setattr(RateLimitedLog, "log", lambda _, __, note: notes.put_nowait(note))
        async with machine(tmp_path) as (address, fingerprint, _):
            monkeypatch.setattr(certificates, "_EPOCH", ThreeDaysAhead.now(UTC))
            authority = (files / CA).read_bytes(), (files / CA_KEY).read_bytes()
            (files / MEMBER).write_bytes(certificates.issue_internal_certificate(*authority, "member", server=False))
            member = await RemoteNodeConnector(tmp_path).dial("db7", address, fingerprint)
            assert "check the peer's clock" in await begun(member).get()
            assert "Check this machine's clock" in (await notes.get()).text

    run(scene())
