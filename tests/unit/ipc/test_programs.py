import time

import pytest

from ipc.system.programs import ProgramError, ProgramNotFound, ProgramTimeout, run_program, systemctl
from ipc.system.waiting import wait_for


def test_input_reaches_the_program_and_invalid_output_is_replaced():
    result = run_program(["cat"], stdin=b"K\xf6ln")
    assert (result.code, result.raw_output, result.output, result.problem) == (0, b"K\xf6ln", "K\ufffdln", "")


def test_a_failure_names_the_command_and_keeps_its_message():
    with pytest.raises(ProgramError) as raised:
        run_program(["sh", "-c", "echo full >&2; exit 3"])
    assert (raised.value.text, raised.value.details) == ("'sh -c 'echo full >&2; exit 3'' failed", ("full",))
    assert run_program(["sh", "-c", "exit 3"], check=False).problem == "exit code 3"


def test_a_missing_or_hung_program_is_an_error_even_without_check():
    with pytest.raises(ProgramNotFound, match="cannot run '/no/such'"):
        run_program(["/no/such"], check=False)
    with pytest.raises(ProgramTimeout, match=r"timed out after 0\.05 s"):
        run_program(["sleep", "60"], check=False, timeout_s=0.05)


def test_systemctl_does_not_inherit_the_notification_socket(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("NOTIFY_SOCKET", "/run/notify")
    assert "cannot run" in systemctl("is-active", "web", check=False).problem
    (tmp_path / "systemctl").write_text('#!/bin/sh\necho "$*:$NOTIFY_SOCKET"\n')
    (tmp_path / "systemctl").chmod(0o755)
    assert systemctl("is-active", "web").output == "is-active web:\n"


@pytest.fixture
def clock(monkeypatch):
    now = [0.0]
    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    monkeypatch.setattr(time, "sleep", lambda seconds: now.__setitem__(0, now[0] + seconds))
    return now


def test_a_wait_returns_the_first_true_value_or_the_last_false_one(clock):
    assert wait_for(lambda: clock[0] >= 3 and "up", 10, pause_s=1) == "up"
    assert clock[0] == 3
    assert wait_for(list, 10, pause_s=lambda waited_s: 1 + waited_s) == []
    assert clock[0] == 3 + 15


def test_a_stall_during_a_wait_is_not_a_timeout(clock):
    def stalls_once():
        was_up = clock[0] > 0
        clock[0] += 60
        return was_up

    assert wait_for(stalls_once, 10)
