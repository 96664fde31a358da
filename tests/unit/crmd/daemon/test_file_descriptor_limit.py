"""The controller raises its file descriptor limit to cover the client quotas, or logs the reduced capacity."""

import errno
import resource

import pytest

from crmd.serving.client_quotas import CONNECTIONS_MAX
from crmd.serving.file_descriptor_limit import OTHERS, connections_that_fit, is_shortage
from ipc.log.record import Note

NEEDED = CONNECTIONS_MAX + OTHERS


@pytest.mark.parametrize(
    ("limits", "fit", "raised_to"),
    [
        ((NEEDED, NEEDED), CONNECTIONS_MAX, None),
        ((resource.RLIM_INFINITY, resource.RLIM_INFINITY), CONNECTIONS_MAX, None),
        ((256, 524288), CONNECTIONS_MAX, NEEDED),
        ((256, resource.RLIM_INFINITY), CONNECTIONS_MAX, NEEDED),
        ((256, 400), 200, 400),
    ],
)
def test_the_limit_is_raised_as_far_as_needed(
    monkeypatch: pytest.MonkeyPatch, limits: tuple[int, int], fit: int, raised_to: int | None
) -> None:
    chosen: list[tuple[int, int]] = []
    notes: list[Note] = []
    monkeypatch.setattr(resource, "getrlimit", lambda _: limits)
    monkeypatch.setattr(resource, "setrlimit", lambda _, wanted: chosen.append(wanted))
    assert connections_that_fit(notes.append) == fit
    assert chosen == ([] if raised_to is None else [(raised_to, limits[1])])
    assert [note.event for note in notes] == (["files.limit"] if fit < CONNECTIONS_MAX else [])


def test_descriptor_exhaustion_is_not_an_internal_error() -> None:
    full = OSError(errno.EMFILE, "Too many open files")
    assert is_shortage({"message": "socket.accept() out of system resource", "exception": full, "socket": object()})
    assert not is_shortage({"message": "x", "exception": full})
    assert not is_shortage({"message": "x", "exception": ValueError(), "socket": object()})
    assert not is_shortage({"message": "x"})
