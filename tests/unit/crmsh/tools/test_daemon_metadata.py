"""The commands named after Pacemaker's daemons print metadata for the supported cluster options."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from cib.tree.xml import descendants, parse_xml
from crmsh.tools import daemon_metadata


@pytest.mark.parametrize(
    ("main", "known"),
    [
        (daemon_metadata.main_schedulerd, {"stonith-enabled", "no-quorum-policy"}),
        (daemon_metadata.main_fenced, {"pcmk_host_list", "pcmk_reboot_timeout"}),
        (daemon_metadata.main_based, set()),
        (daemon_metadata.main_controld, set()),
    ],
)
def test_options_are_described(
    capsys: pytest.CaptureFixture[str], main: Callable[[list[str]], int], known: set[str]
) -> None:
    assert main(["metadata"]) == 0
    root = parse_xml(capsys.readouterr().out.encode())
    names = {each.get("name") for each in descendants(root) if each.tag == "parameter"}
    assert known <= names
    assert bool(names) == bool(known)
    assert main(["version"]) == 0
    assert capsys.readouterr().out.split()[2] == "3.0.2"
    assert main([]) == 64
