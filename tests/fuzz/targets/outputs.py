"""What other programs say."""

from contextlib import suppress
from datetime import UTC
from unittest.mock import patch

from tests.fuzz.target import target, text


@target()
def agent_output(data, scratch):
    from cib.tree.xml import MalformedXml
    from ipc.complaint import fence_agent_error
    from lrmd import agent_traits
    from lrmd.classes.lsb import read_header
    from manage.agents.metadata import parse_metadata
    from stonith import metadata, sbd

    with suppress(agent_traits.InvalidMetadata):
        agent_traits.describe(text(data))
    fence_agent_error(text(data))
    with suppress(MalformedXml):
        parse_metadata(data)
    with suppress(metadata.MetadataError):
        metadata.parse_metadata(text(data))
    read_header(text(data)), sbd.disks_of(sbd.read_settings(text(data))), sbd.timeouts_in(text(data))


@target()
def log(data, scratch):
    """Read from a file, told as a timeline, and masked for a report."""
    from manage.history import events, log_files, narration, timeline
    from manage.report.masking import Masking

    (scratch / "ha-log").write_bytes(data)
    entries = list(log_files.entries_between(scratch / "ha-log", "n1", 1, 2**40, UTC))
    timeline.merge_timelines([timeline.without_repetition(narration.build_timeline("n1", entries, tuple))])
    events.tags_of(entries), Masking().text(text(data))


@target()
def program_output(data, scratch):
    """A web server's answer to an agent, what corosync-cpgtool prints, and an agent's own note of a process."""
    from host.adopting.ring_groups import read_groups
    from ocf import http_page, processes

    with suppress(http_page.PageError), patch.object(http_page, "_send_request", lambda *_: data):
        http_page.fetch("http://localhost/status", 1)
    read_groups(text(data)), processes.read_process(text(data))
    (scratch / "pid").write_bytes(data)
    assert processes.pid_in(scratch / "pid") >= 0
