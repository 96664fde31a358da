"""A full /run does not fail the start of a systemd resource."""

import errno
from pathlib import Path

from lrmd.systemd import drop_in


def test_drop_in_is_omitted_while_the_disk_is_full(tmp_path, monkeypatch):
    monkeypatch.setattr(drop_in, "UNITS", tmp_path)

    def write_to_a_full_disk(*_arguments, **_options):
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(Path, "write_text", write_to_a_full_disk)
        drop_in.provide("web.service")
    assert not drop_in.is_there("web.service")
    drop_in.provide_for_found("web.service")
    assert drop_in.is_ours("web.service")
