"""`heartbeat --help` and `pacekeeper-remoted --help` explain every action and option."""

import re

import pytest

from heartbeat.command import main as heartbeat
from remoted.__main__ import main as remoted

ACTIONS = "start stop restart reload force-reload try-restart status check arbiter after-exit"
OPTIONS = "--foreground --force --config --state --run --log --node --bind --enable --port"


@pytest.mark.parametrize(
    ("main", "names"), [(heartbeat, f"{ACTIONS} {OPTIONS}"), (remoted, "--port --address --after-exit")]
)
def test_each_action_and_option_has_an_explanation(main, names, capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    with pytest.raises(SystemExit) as exited:
        main(["--help"])
    explained = re.findall(r"^  (?:-\w, )?([a-z-]+)(?: [A-Z]+)?  +\S+ \S+ \S+", capsys.readouterr().out, re.MULTILINE)
    assert exited.value.code == 0
    assert set(explained) == {"--help", *names.split()}
