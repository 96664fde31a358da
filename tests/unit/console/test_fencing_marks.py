"""Status symbols in the fencing history."""

import re
from pathlib import Path

from crmd.messages import FenceRecord
from stonith.messages import FencingState
from tests.unit.console.clusters import AT, WELL
from tests.unit.console.living import House
from tests.unit.console.test_emergencies import Person, at_night

MARKS = {"failed": "wrong", "pending": "busy", "success": "well"}


def test_each_state_has_its_mark(tmp_path: Path) -> None:
    async def play(_here: House, person: Person) -> None:
        await person.opens("/fencing")
        assert dict(re.findall(r'<li class="(\w+)"><time.*?<i class="mark (\w+)"', person.page)) == MARKS

    records = (FenceRecord("n2", "off", FencingState(state), "n1", "n1", "power", "crmd", AT) for state in MARKS)
    at_night(tmp_path, WELL, play, *records)
