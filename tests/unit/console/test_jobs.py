"""Job records survive a restart of the web process."""

from __future__ import annotations

import os

import pytest

from ipc.system import syscalls
from ipc.tool_error import Failure
from manage.configuration.versions.recorded_changes import RecordedChange
from manage.frontend.actions.definitions import Order
from manage.frontend.actions.job_records import DONE, FAILED, JOBS_MAX, Job, Jobs


def job(name: str) -> Job:
    return Job(name, "alice", Order("resource.stop", "web"), "Stop web", "crm resource stop web", 1)


def test_jobs_and_undo_data_survive_a_restart() -> None:
    memory = syscalls.memfd_create("jobs")
    jobs, done, working = Jobs(memory), job("a"), job("b")
    jobs.add(done)
    jobs.keep(done, RecordedChange(b"before", b"after"))
    done.state = DONE
    jobs.add(working)
    later = Jobs(memory)
    assert later.job("a", "alice") == done
    assert later.change("a", "alice") == RecordedChange(b"before", b"after")
    assert (later.job("b", "alice").state, "console restarted" in later.job("b", "alice").told[-1]) == (FAILED, True)
    with pytest.raises(Failure, match="there is no job 'a'"):
        later.job("a", "bob")
    os.pwrite(memory, b"\xc1", 0)
    assert "a" not in Jobs(memory)
    os.close(memory)


def test_the_oldest_jobs_are_dropped() -> None:
    jobs = Jobs()
    for number in range(JOBS_MAX + 1):
        jobs.add(job(str(number)))
    assert ("0" in jobs, "1" in jobs) == (False, True)
