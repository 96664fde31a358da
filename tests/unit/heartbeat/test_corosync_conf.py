"""corosync.conf is parsed as Corosync parses it, and edits preserve all other lines."""

import pytest

from heartbeat.config.corosync_conf import BadConf, config_digest, decoded, encoded, parse, with_value, without_value
from heartbeat.corosync.config_files import not_in_force

CONF = """\
# by J\udcfcrgen
totem {
\tversion: 2
\t# token: 1000
\ttoken:   3000

}
nodelist {
\tnode {
\t\tring0_addr: fd00::1
\t\tnodeid: 1
\t}
\tnode {
\t\tring0_addr: b
\t\tnodeid: 2
\t}
}"""


@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_only_the_line_of_a_value_changes(end):
    text = CONF.replace("\n", end)
    assert decoded(encoded(text)) == text
    assert with_value(text, "totem.token", "5") == text.replace("token:   3000", "token: 5")
    assert with_value(text, "totem.join", "5") == text.replace(f"3000{end}", f"3000{end}\tjoin: 5{end}")
    assert without_value(text, "totem.token") == text.replace(f"\ttoken:   3000{end}", "")
    made = "\n\nquorum {\n\tdevice {\n\t\tmodel: net\n\t}\n}\n".replace("\n", end)
    assert with_value(text, "quorum.device.model", "net") == text + made


def test_node_must_be_specified_if_there_are_several():
    with pytest.raises(BadConf, match=r"there are 2 nodelist\.node sections"):
        with_value(CONF, "nodelist.node.name", "x")
    assert parse(with_value(CONF, "nodelist.node.ring0_addr", "c", 1)).all("nodelist.node.ring0_addr") == [
        "fd00::1",
        "c",
    ]
    with pytest.raises(BadConf, match="index 2: the file has 2"):
        with_value(CONF, "nodelist.node.name", "x", 2)


def test_effective_occurrence_of_a_duplicate_key_is_changed():
    assert (
        parse(with_value(f"{CONF}\ntotem {{\ntoken: 1\ntoken: 2\n}}\n", "totem.token", "9")).get("totem.token") == "9"
    )


@pytest.mark.parametrize(
    ("path", "value"), [("token", "1"), ("totem..a", "1"), ("totem.a b", "1"), ("totem.a", "1\n}"), ("totem.a", "{"),
                        ("totem.a", " "), ("totem.a", "x" * 500)],
)  # fmt: skip
def test_value_that_would_parse_differently_is_rejected(path, value):
    with pytest.raises(BadConf):
        with_value(CONF, path, value)


@pytest.mark.parametrize(
    ("text", "line"),
    [("a {\n}\n}", 3), ("\na {\n", 2), ("a { b: 1 }", 1), ("a\n{\n}", 1), ("a {\n} # end", 2), ("a {\n" * 99, 17),
     ("# a\ra {\r}\r", 1), ("a {\n}\n".encode("utf-16-le").decode(), 1)],
)  # fmt: skip
def test_error_includes_the_line_number(text, line):
    with pytest.raises(BadConf) as raised:
        parse(text)
    assert raised.value.line == line


def test_equivalent_files_have_the_same_digest():
    other = "\ufeff" + CONF.replace("\t", "  ").replace("# by", "# from").replace("version: 2", "token: 1\nversion:2")
    assert (
        config_digest(parse(other)) == config_digest(parse(CONF)) != config_digest(parse(CONF.replace("3000", "3001")))
    )


def test_differences_from_the_running_corosync_are_reported():
    keys = {"totem.version": 2, "totem.token": 3000, "totem.interface.0.bindnetaddr": "its own"}
    for number, address in enumerate(("fd00::1", "b")):
        keys |= {f"nodelist.node.{number}.ring0_addr": address, f"nodelist.node.{number}.nodeid": number + 1}
    assert list(not_in_force(parse(CONF), keys)) == []
    keys |= {"totem.token": 1000, "nodelist.node.2.nodeid": 3, "quorum.two_node": 1}
    assert list(not_in_force(parse(CONF), keys)) == ["totem.token", "nodelist", "quorum.two_node"]
