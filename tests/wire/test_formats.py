"""Wire and storage formats match their snapshot, and are compatible with release 1.2 in both directions."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.lab.released import RELEASED, RELEASES, ROOT, NotInHistory, take_out
from tests.wire.formats import FORMATS

HERE = Path(__file__).parent
ONE_WAY = ("daemons: heartbeat to controller",)
"""After an update a running heartbeat may start a newer controller, but none ever starts an older one."""


def formats(tree, what, given=None):
    command = [sys.executable, str(HERE / "formats.py"), what]
    done = subprocess.run(command, cwd=tree, input=json.dumps(given), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_formats_match_the_snapshot():
    """Messages only gain optional fields, or kinds that are sent once all members know them. Then:

    python tests/wire/formats.py list >tests/wire/formats.txt
    """
    listed = formats(ROOT, "list")
    assert [line[3:] for line in listed.splitlines() if line.startswith("== ")] == list(FORMATS)
    assert listed == (HERE / "formats.txt").read_text()


def examples_of(commit, tree):
    try:
        take_out(commit, tree)
    except NotInHistory as error:
        pytest.skip(f"the released version is not in the history: {error}")
    return json.loads(formats(tree, "examples"))


@pytest.mark.parametrize("commit", RELEASES[:-1], ids=lambda commit: commit[:7])
def test_data_that_an_older_release_stored_can_be_read(commit, tmp_path):
    stored = {name: texts for name, texts in examples_of(commit, tmp_path).items() if name.startswith("disk: ")}
    ours = json.loads(formats(ROOT, "again", stored))
    back = json.loads(formats(tmp_path, "again", ours))
    assert "disk: journal of the CIB" in stored
    assert back == stored


def test_released_data_survives_a_round_trip(tmp_path):
    theirs = examples_of(RELEASED, tmp_path)
    ours = json.loads(formats(ROOT, "again", theirs))
    back = json.loads(formats(tmp_path, "again", ours))
    assert {"nodes: membership", "nodes: controllers", "disk: journal of the CIB"} < theirs.keys()
    lost = {
        f"{name}: {now if now.startswith('refused') else then if then.startswith('refused') else bytes.fromhex(was)}"
        for name in theirs
        for was, now, then in zip(theirs[name], ours[name], back[name], strict=True)
        if was != then and (now.startswith("refused") or name not in ONE_WAY)
    }
    assert not lost, "\n".join(sorted(lost))
