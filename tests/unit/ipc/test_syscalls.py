"""The system calls that Pacekeeper makes through libc."""

import os
import signal
import subprocess

import pytest

from ipc.files.descriptors import closing_descriptor
from ipc.system import syscalls


def test_a_signal_reaches_the_process_of_a_pidfd_until_it_is_reaped():
    with subprocess.Popen(["sleep", "60"]) as child, closing_descriptor(syscalls.pidfd_open(child.pid)) as pidfd:
        syscalls.pidfd_send_signal(pidfd, signal.SIGTERM)
        assert child.wait() == -signal.SIGTERM
        with pytest.raises(ProcessLookupError):
            syscalls.pidfd_send_signal(pidfd, signal.SIGTERM)


def test_an_oversized_pid_does_not_name_another_process():
    with pytest.raises(OverflowError):
        syscalls.pidfd_open(2**32 + os.getpid())


def test_a_memory_file_is_not_inherited():
    with closing_descriptor(syscalls.memfd_create("test")) as descriptor:
        assert not os.get_inheritable(descriptor)


def test_a_spawned_program_leads_a_session_with_default_signals_and_its_own_environment(tmp_path):
    blocked = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    try:
        with (tmp_path / "output").open("w") as output:
            argv = ["/bin/cat", "/proc/self/status", "/proc/self/environ"]
            pid = syscalls.spawn_in_new_session(argv, {"WORD": "grün"}, [output.fileno()] * 3, [signal.SIGPIPE])
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
    assert os.getsid(pid) == pid
    assert os.waitpid(pid, 0) == (pid, 0)
    *lines, environment = (tmp_path / "output").read_text().splitlines()
    status = dict(line.split(":", 1) for line in lines)
    assert int(status["SigBlk"], 16) == 0
    assert not int(status["SigIgn"], 16) & 1 << signal.SIGPIPE - 1
    assert environment == "WORD=grün\0"


def test_spawning_a_missing_program_raises_an_error():
    with pytest.raises(FileNotFoundError):
        syscalls.spawn_in_new_session(["/nonexistent"], {}, [], [])
