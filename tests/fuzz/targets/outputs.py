"""Fuzz targets for parsers of other programs' output."""

import io
from contextlib import nullcontext, suppress
from datetime import UTC
from types import SimpleNamespace
from unittest.mock import patch

from tests.fuzz.target import target, text


@target()
def agent_output(data, scratch):
    from cib.tree.xml import MalformedXml
    from ipc.text.fence_agent_errors import fence_agent_error
    from lrmd import agent_metadata
    from lrmd.classes.lsb import read_header
    from manage.resources.agents.metadata import parse_metadata
    from stonith import agent_metadata as metadata
    from stonith import sbd

    with suppress(agent_metadata.InvalidMetadata):
        agent_metadata.describe(text(data))
    fence_agent_error(text(data))
    with suppress(MalformedXml):
        parse_metadata(data)
    with suppress(metadata.MetadataError):
        metadata.parse_metadata(text(data))
    read_header(text(data)), sbd.disks_of(sbd.read_settings(text(data))), sbd.timeouts_in(text(data))


@target()
def log(data, scratch):
    """Read from a file, told as a timeline, and masked for a report."""
    from manage.common.secrets_in_files import Masking
    from manage.state.history import log_files, log_filters, timeline, timeline_builder

    (scratch / "ha-log").write_bytes(data)
    entries = list(log_files.entries_between(scratch / "ha-log", "n1", 1, 2**40, UTC))
    timeline.merge_timelines([timeline.without_repetition(timeline_builder.build_timeline("n1", entries, tuple))])
    log_filters.tags_of(entries), Masking().text(text(data))


@target()
def program_output(data, scratch):
    """A web server's answer to an agent, what corosync-cpgtool prints, and an agent's own note of a process."""
    from manage.importers.pacemaker_and_heartbeat.cpg_groups import read_groups
    from ocf import processes
    from ocf.lib import http_client

    def connect(*_):
        stream = io.BytesIO(data)
        return nullcontext(SimpleNamespace(sendall=len, settimeout=float, recv_into=stream.readinto))

    with suppress(http_client.PageError), patch.object(http_client, "_connection", connect):
        http_client.fetch("http://localhost/status", 1)
    read_groups(text(data)), processes.read_process(text(data))
    (scratch / "pid").write_bytes(data)
    assert processes.pid_in(scratch / "pid") >= 0
