"""A failover of a virtual IP does not replace the console's certificate."""

import socket
from types import SimpleNamespace

import pytest

from console.privileged import main_loop
from console.privileged.certificate import NAMES_MAX
from ipc.files.node_directories import NodeDirectories


def virtual_ip(number):
    pair = f'<instance_attributes><nvpair name="ip" value="192.0.2.{number}"/></instance_attributes>'
    return f'<primitive id="ip{number}" type="IPaddr2">{pair}</primitive>'


@pytest.mark.parametrize("count", [1, NAMES_MAX + 20])
def test_only_an_address_that_is_not_configured_replaces_the_certificate(count, tmp_path, monkeypatch, capsys):
    directories = NodeDirectories(tmp_path, tmp_path / "state", tmp_path, tmp_path)
    directories.cib.mkdir(parents=True)
    resources = "".join(map(virtual_ip, range(1, count + 1)))
    (directories.cib / "cib.xml").write_text(
        f"<cib><configuration><resources>{resources}</resources></configuration></cib>"
    )
    names = ["n1", "198.51.100.1"]
    monkeypatch.setattr(main_loop, "names_of_node", lambda _: names)
    monkeypatch.setattr(main_loop, "listen", lambda _: None)
    with socket.socket() as unused:
        console = main_loop.PrivilegedProcess(directories, unused, SimpleNamespace(node="n1"))
    has_changed = console._needs_other_certificate  # noqa: SLF001

    names.append("192.0.2.1")
    assert not has_changed()

    names.append("198.51.100.2")
    assert has_changed()
    assert not has_changed()
    (line,) = capsys.readouterr().err.splitlines()
    assert "198.51.100.2" in line
    assert "[console.certificate_changed " in line
