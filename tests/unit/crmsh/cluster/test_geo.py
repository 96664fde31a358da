"""The arguments and resources of the geo cluster commands."""

import shlex

import pytest

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.setup import cluster_geo
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.configuration.change.edit_configuration import read_copy
from manage.geo_tickets import site_setup
from manage.geo_tickets.booth_files import BoothFiles
from tests.unit.crmsh.samples import TWO_NODES

SITES = "-s 'a=192.0.2.1 b=192.0.2.2'"


@pytest.fixture
def backend(tmp_path):
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    return FileBackend(str(tmp_path / "cib.xml"))


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("", "--clusters is required"),
        ("-a ' '", "-a needs a value"),
        ("-s a=192.0.2.1 b=192.0.2.2", "put quotes"),
        ("-s a=192.0.2.1,b=192.0.2.1", "its own address"),
        ("-s a=192.0.2.1,b=west", "a virtual IP"),
        ("-s a=192.0.2.1,b=fd00::1", "cannot mix"),
        (f"{SITES} -a 192.0.2.2", "its own address"),
        (f"{SITES} -a 127.0.1.1", "another machine"),
        (f"{SITES} -t 'a\"b'", "letters, digits"),
    ],
)
def test_bad_arguments_are_rejected(backend, line, message):
    with pytest.raises(CommandError, match=message):
        cluster_geo.init(ShellSession(backend), shlex.split(line))


@pytest.mark.parametrize("exists", [False, True])
def test_site_address_has_exactly_one_resource(backend, exists):
    copy = read_copy(backend)
    if exists:
        copy.enter("primitive site-ip ocf:heartbeat:IPaddr2 params ip=192.0.2.77")
    for _ in range(2):
        site_setup.add_resources(copy, "192.0.2.77")
    assert [each.get("value") for each in copy.document.root.iter("nvpair")].count("192.0.2.77") == 1
    assert (copy.find("booth-with-ip") is not None) == exists
    with pytest.raises(Failure, match="delete or rename g-booth"):
        site_setup.add_resources(copy, "192.0.2.78")


def test_settings_are_read_despite_quotes_comments_and_crlf():
    files = BoothFiles(b'site="a" # Z\xfcrich\r\n#site=b\r\n site = c\r\nsite-user=d\r\n', {})
    assert files.values("site") == ["a", "c"]
