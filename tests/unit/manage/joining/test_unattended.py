"""Node lists, key and token files, and the refusals of the repeatable setup commands."""

import io
import os
from pathlib import Path

import pytest

from cib.document import Document
from cib.typed_views.empty_cib import is_unconfigured
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.setup import cluster_init, cluster_join
from crmsh.levels.setup.unattended_setup import read_secret_line
from heartbeat.config.ha_cf import parse_ha_cf
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend
from manage.nodes.joining.config_file_transfer import JoinFiles
from manage.nodes.joining.messages import File, Interface
from manage.nodes.joining.static_cluster import local_links, parse_nodes, static_files
from manage.nodes.joining.token import JoinToken
from manage.nodes.setup import creation
from manage.nodes.setup.machine_state import machine_setup

KEY = "0123456789abcdef" * 4
NODES = ["n1=10.0.0.1,fd00::1", "n2=10.0.0.2,fd00::2"]
TOKEN = JoinToken(b"f" * 16, b"s" * 12)


@pytest.fixture
def session(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ShellSession:
    for name in ("CONFIG", "STATE", "RUN", "LOG"):
        monkeypatch.setenv(f"PACEKEEPER_{name}_DIR", str(tmp_path / name))
    monkeypatch.setattr(cluster_init, "_create", lambda *_: pytest.fail("a cluster was created"))
    said = io.StringIO()
    return ShellSession(LiveBackend(), display="plain", out_stream=said, err_stream=said)


def files(words=NODES, here="n1", key=KEY, name="shop", engine="heartbeat") -> list[File]:
    nodes = parse_nodes(words)
    own = [Interface(f"eth{index}", address, 24, 1500) for index, address in enumerate(nodes[here])]
    return static_files(nodes, here, local_links(nodes, here, own), key, name=name, engine=engine, deadtime_s=0)


def install(*, commit: bool = True) -> None:
    entrance, here = JoinFiles(NodeDirectories.from_environment()), os.uname().nodename
    entrance.put(files([f"{here}=10.0.0.1", "other=10.0.0.2"], here))
    if commit:
        entrance.commit()


@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
def test_all_nodes_generate_the_same_files_from_any_order_of_options(engine: str) -> None:
    assert files(engine=engine) == files(NODES[::-1], "n2", engine=engine)


def test_different_descriptions_give_different_keys() -> None:
    variants = files(), files([*NODES, "n3=10.0.0.3,fd00::3"]), files(key=KEY[1:]), files(name="other")
    assert len({authkeys.content for authkeys, *_ in variants}) == len(variants)


def test_key_derivation_is_stable_across_versions() -> None:
    assert files()[0].content.split()[-1][:16] == b"781ec7cbfc3d3353"


def test_each_link_lists_every_node() -> None:
    config = parse_ha_cf(files()[1].content, Path("ha.cf"), "n1").config
    links = [("eth0", "10.0.0.1"), ("eth0", "10.0.0.2"), ("eth1", "fd00::1"), ("eth1", "fd00::2")]
    assert [(link.device, link.address) for link in config.links] == links


def test_only_the_unchanged_initial_cib_counts_as_unconfigured() -> None:
    cib = files()[-1].content
    assert is_unconfigured(Document.from_bytes(cib))
    assert not is_unconfigured(Document.from_bytes(cib.replace(b'value="1"', b'value="100"')))


@pytest.mark.parametrize(
    ("second", "error"),
    [
        ("", "at least two nodes"),
        ("n2", "expected NAME=ADDRESS"),
        ("n2=fe80::2", "not link-local"),
        ("n2=224.0.0.1", "unicast"),
        ("n/2=10.0.0.2", "a node name"),
        ("N1=10.0.0.2", "n1 is given twice"),
        ("n2=10.0.0.1", "10.0.0.1 is given twice"),
        ("n2=10.0.0.2,10.1.0.2", "as many addresses"),
        ("n2=fd00::2", "IPv4 and IPv6"),
    ],
)
def test_bad_node_lists_are_rejected(second: str, error: str) -> None:
    with pytest.raises(Failure, match=error):
        parse_nodes(["n1=10.0.0.1", *second.split()])


@pytest.mark.parametrize(("here", "error"), [("n9", "host name is n9"), ("n2", "does not have the address 10.0.0.2")])
def test_machine_must_match_its_entry(here: str, error: str) -> None:
    with pytest.raises(Failure, match=error):
        local_links(parse_nodes(NODES), here, [Interface("eth0", "10.0.0.1", 24, 1500)])


@pytest.mark.parametrize("encoding", ["ascii", "utf-8-sig"])
def test_encoding_and_blank_lines_do_not_change_a_key(session: ShellSession, tmp_path: Path, encoding: str) -> None:
    (path := tmp_path / "key").write_bytes(f"\r\n {KEY} \r\n\r\n".encode(encoding))
    assert read_secret_line(session, str(path), "a key") == (KEY, f"{path}:2")


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("", "is empty"),
        ("x" * 5000, "larger than 4096 bytes"),
        (f"{TOKEN.text}\n{TOKEN.text}", "token:2: unexpected second line"),
        (f"{TOKEN.text}\a", "token:1: the line contains control"),
        (TOKEN.text[:-1], "token:1: invalid token"),
        (TOKEN.text, "add the inviting node's address"),
    ],
    ids=range(6),
)
def test_bad_token_file_is_rejected_without_quoting_it(session, tmp_path: Path, text: str, error: str) -> None:
    (path := tmp_path / "token").write_text(text)
    with pytest.raises(Failure, match=error) as caught:
        cluster_join.join(session, ["--token-file", str(path)])
    assert TOKEN.text[:8] not in caught.value.text


@pytest.mark.parametrize(
    ("prefix", "words", "endpoint"),
    [
        ("crm cluster join '[fd00::1]:9900'", [], ("fd00::1", 9900)),
        ("pacekeeper crm cluster join 10.0.0.1", ["n1"], ("n1", 9899)),
        ("", ["10.0.0.1"], ("10.0.0.1", 9899)),
    ],
)
def test_token_file_holds_a_token_or_a_command(session, monkeypatch, prefix, words, endpoint) -> None:
    install()
    asked = []
    monkeypatch.setattr("manage.nodes.setup.join._require_membership", lambda _, *invitation: asked.append(invitation))
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(f"{prefix} {TOKEN.text}\n".encode())))
    cluster_join.join(session, ["--if-needed", "--token-file", "-", *words])
    assert asked == [(endpoint, TOKEN)]


def test_repeated_init_leaves_a_stopped_node_alone_even_if_forced(session: ShellSession) -> None:
    assert machine_setup(session.backend).state == "new"
    install()
    cluster_init.init(session, ["-F", "--if-needed", "-n", "shop"])
    assert "this node is stopped" in session.out_stream.getvalue()
    for option in ("--name=other", "--engine=corosync"):
        with pytest.raises(Failure, match="already belongs to a cluster whose"):
            cluster_init.init(session, ["-F", "--if-needed", option])


def test_repeated_init_completes_a_cluster_that_may_be_in_use(session: ShellSession, monkeypatch) -> None:
    install(commit=False)
    steps = []
    monkeypatch.setattr(creation.node_service_control, "start", lambda: steps.append("start"))
    monkeypatch.setattr(creation, "finish_node_setup", lambda *_: steps.append("finish"))
    monkeypatch.setattr(creation, "roll_back_interrupted_join", lambda *_: steps.append("roll back"))
    cluster_init.init(session, ["--if-needed"])
    assert steps == ["start", "finish"]


@pytest.mark.parametrize(
    "options", ["--node n1=10.0.0.1", "--key-file key", "--node n1 --key-file key -i eth0", "--if-needed --valid 5"]
)
def test_options_that_would_have_no_effect_are_rejected(session: ShellSession, options: str) -> None:
    with pytest.raises(Failure, match="be used"):
        cluster_init.init(session, options.split())
