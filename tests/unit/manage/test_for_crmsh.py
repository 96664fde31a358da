"""A node's part of a report, as crmsh's own history needs it."""

from pathlib import Path

import pytest

from manage.common.option_parser import FOLLOWED_RELEASE
from manage.report.crmsh_format import adapt


@pytest.mark.parametrize("pair", ['id="v" name="dc-version" value="{}"', 'value="{}" name="dc-version" id="v"'])
def test_the_version_begins_with_the_release_of_pacemaker_that_is_followed(tmp_path: Path, pair: str) -> None:
    cib = f'<cib><nvpair id="a" name="other" value="1"/>\n<nvpair {pair}/></cib>'
    (tmp_path / "cib.xml").write_text(cib.format("0.1.0"))
    adapt(tmp_path, [])
    assert (tmp_path / "cib.xml").read_text() == cib.format(f"{FOLLOWED_RELEASE}+0.1.0")
