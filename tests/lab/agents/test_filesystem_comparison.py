"""Compare the exit codes of Filesystem with those of Debian's agent. Each case that differs states the reason."""

import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.lab.agent_room import DEBIANS, STAND, Room, room

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: mount namespaces"),
    pytest.mark.skipif(not Path("/dev/loop-control").exists(), reason="no loop devices on this machine"),
]
PROVIDERS = [
    pytest.param("pacekeeper", id="ours"),
    pytest.param(
        "heartbeat",
        id="Debian's",
        marks=pytest.mark.skipif(not (DEBIANS / "Filesystem").exists(), reason="resource-agents is not installed"),
    ),
]


@dataclass(frozen=True)
class Case:
    """Commands in the room's directory and actions, with the exit codes of the actions."""

    name: str
    steps: str
    """Words with a code are actions, all others are commands of the shell."""
    ours: tuple[int, ...]
    debians: tuple[int, ...] | None = None
    """None: the same."""
    why: str = ""
    left: tuple[str, ...] = ()
    """Mounts at the end, after ours."""
    changed: tuple[tuple[str, str], ...] = ()
    """Parameters that are not those of an image file with ext4 on mnt."""


ACTIONS = ("start", "stop", "monitor", "status", "validate-all")
CASES = (
    Case("a whole life", "monitor; stop; start; start; monitor; stop; stop; monitor", (7, 0, 0, 0, 0, 0, 0, 7)),
    Case("the status file", "start; OCF_CHECK_LEVEL=20 monitor; stop", (0, 0, 0)),
    Case("the device is read", "start; OCF_CHECK_LEVEL=10 monitor; stop", (0, 0, 0)),
    Case("a mount below", "start; mkdir mnt/in; mount -t tmpfs in mnt/in; stop; monitor", (0, 0, 7)),
    Case("a mount below before it starts", "mkdir mnt/in; mount -t tmpfs in mnt/in; monitor; start; stop", (7, 1, 0),
         (7, 6, 0), "unmounting it helps, no other configuration", left=("mnt/in",)),
    Case("checked first, by a label", "tune2fs -L {label} disk.img; losetup -f disk.img; start; monitor; stop",
         (0, 0, 0), changed=(("device", "-L {label}"), ("options", ""), ("run_fsck", "force"))),
    Case("unmounted by hand", "start; umount mnt; monitor; stop; start; stop", (0, 7, 0, 0, 0)),
    Case("a directory that is not there", "rmdir mnt; monitor; start; monitor; stop", (7, 0, 0, 0)),
    Case(
        "a slash at the end and a symbolic link on the way",
        "ln -s . way; start; monitor; stop; monitor",
        (0, 0, 0, 7),
        changed=(("directory", "{path}/way/mnt//"),),
    ),
    Case(
        "no image",
        "monitor; start; stop",
        (7, 5, 0),
        (7, 1, 0),
        "this node lacks something: another may have it",
        changed=(("device", "{path}/gone"),),
    ),
    Case(
        "somebody else's filesystem on the directory",
        "mount -t tmpfs theirs mnt; monitor; start; stop",
        (7, 1, 0),
        (0, 0, 0),
        "it is not ours: neither running, nor to be taken away",
        left=("mnt",),
    ),
    Case("no device is named", "monitor; stop; start", (7, 0, 6), (6, 6, 6), "a stop must not fail where nothing runs",
         changed=(("device", ""),)),
    Case("no device is named, and something is there", "mount -t tmpfs t mnt; monitor; stop", (6, 6),
         changed=(("device", ""),), left=("mnt",)),
    Case("no directory is named", "monitor; stop; start", (7, 0, 6), (6, 6, 6), "the same",
         changed=(("directory", ""),)),
    Case("no known way of checking", "monitor; stop; start", (7, 0, 6), (7, 0, 0), "a start does not guess",
         changed=(("run_fsck", "perhaps"),)),
    Case("tmpfs", "monitor; start; monitor; stop; monitor", (7, 0, 0, 0, 7), changed=(
        ("device", "tmpfs"), ("fstype", "tmpfs"), ("options", "size=1m"))),
    Case("a bind mount", "monitor; start; monitor; stop; monitor", (7, 0, 0, 0, 7), changed=(
        ("device", "{path}"), ("fstype", "none"), ("options", "bind"))),
)  # fmt: skip


@pytest.fixture
def here(tmp_path: Path) -> Iterator[Room]:
    with room(tmp_path) as made:
        yield made


@pytest.mark.parametrize("provider", PROVIDERS)
@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_exit_codes_of_both_agents(here: Room, provider: str, case: Case) -> None:
    parameters = {"device": here.image(), "directory": str(here.mnt), "fstype": "ext4", "options": "loop"}
    label = f"t{os.getpid()}"
    parameters |= {name: value.format(path=here.path, label=label) for name, value in case.changed}
    codes = []
    # a label is looked for on every disk of the machine
    for step in case.steps.split("; "):
        *variables, last = step.split(" ")
        if last in ACTIONS:
            more = dict(each.split("=") for each in variables)
            codes.append(here.agent(last, parameters, provider=provider, **more).code)
        else:
            here.run(f"cd {here.path}; {step.format(label=label)}")
    if provider == "pacekeeper":
        assert tuple(codes) == case.ours, case.why
        assert here.mounts() == [str(here.path / name) for name in case.left]
    else:
        assert tuple(codes) == (case.debians or case.ours)


@pytest.mark.parametrize("provider", PROVIDERS)
def test_stop_kills_processes_that_use_the_filesystem(here: Room, provider: str) -> None:
    # a fast stop asks for three seconds only
    parameters = {"device": "t", "directory": str(here.mnt), "fstype": "tmpfs", "fast_stop": "yes"}
    assert here.agent("start", parameters, provider=provider).code == 0
    deaf = here.user(f"trap '' TERM; cd {here.mnt}; echo ready; while :; do sleep 0.1 || :; done")
    assert here.agent("stop", parameters, provider=provider).code == 0
    assert deaf.wait(5) == -9


def test_stop_of_a_busy_filesystem_fails_without_force_unmount(here: Room) -> None:
    parameters = {"device": "t", "directory": str(here.mnt), "fstype": "tmpfs", "force_unmount": "false"}
    assert here.agent("start", parameters).code == 0
    user = here.user(f"cd {here.mnt}; {STAND}")
    result = here.agent("stop", parameters, timeout="1500")
    assert result.code == 1
    assert result.reason.startswith(f"{here.mnt} could not be unmounted: ")
    assert result.reason.endswith(" (sleep)")
    assert user.poll() is None
    assert here.agent("monitor", parameters).code == 0
