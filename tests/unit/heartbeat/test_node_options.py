"""Validation of the PCMK_ node options, and the system calls of each panic action."""

from types import SimpleNamespace
from unittest.mock import Mock, mock_open

import pytest

from heartbeat.environment_file import read_assignments
from ipc import node_options
from ipc.system import reboot

RESTART, POWER_OFF = 0x01234567, 0x4321FEDC
HOST, CONTAINER = "pid:[4026531836]", "pid:[4026532999]"


@pytest.mark.parametrize("name", node_options.NAMES)
@pytest.mark.parametrize("ending", ["\n", "\r\n"])
def test_invalid_option_is_reported_with_its_line(tmp_path, name, ending):
    (file := tmp_path / "heartbeat").write_bytes(
        ending.join((f"# {name}=x", f"{name}=", f' {name}="-1" ', "")).encode()
    )
    (found,) = read_assignments(file)
    assert found.error.startswith(f"{file}:3: invalid {name} '-1': expected ")


@pytest.mark.parametrize(("prefix", "encoding"), [("export ", "utf-8"), ("", "utf-8-sig")])
def test_line_that_systemd_skips_is_recognised(tmp_path, prefix, encoding):
    (file := tmp_path / "heartbeat").write_text(f"{prefix}PCMK_fail_fast=yes\n", encoding)
    (found,) = read_assignments(file)
    assert found.name == "PCMK_fail_fast"
    assert "systemd" in found.unread


@pytest.mark.parametrize(
    ("action", "namespace", "expected"),
    [
        ("", HOST, [RESTART]),
        ("invalid", HOST, [RESTART]),
        ("sync-off", HOST, ["sync", POWER_OFF, RESTART]),
        ("crash", HOST, [b"c", RESTART]),
        ("sync-crash", CONTAINER, ["sync", RESTART]),
    ],
)
def test_panic_action_falls_back_to_a_reboot(action, namespace, expected):
    calls, opener = [], mock_open()
    opener().write = calls.append
    modules = {
        "ctypes": Mock(CDLL=lambda *_, **__: SimpleNamespace(reboot=calls.append)),
        "os": Mock(
            environ={"PCMK_panic_action": action}, sync=lambda: calls.append("sync"), readlink=lambda _: namespace
        ),
        "threading": Mock(Thread=lambda target, daemon: Mock(start=target)),
        **{name: __import__(name, fromlist=["*"]) for name in ("contextlib", "ipc.node_options")},
    }
    # Run a copy that can import nothing else, so that no change to the module can make this test reboot the machine.
    copy = {"__builtins__": {"__import__": lambda name, *_: modules[name], "open": opener, "str": str}}
    copy["__builtins__"] |= {"OSError": OSError, "RuntimeError": RuntimeError}
    exec(reboot.__loader__.get_code(reboot.__name__), copy)
    copy["reboot_machine"]()
    assert calls == expected
