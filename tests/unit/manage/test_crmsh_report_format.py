"""A node's report files are compatible with crmsh's history command."""

from pathlib import Path

import pytest

from manage.common.option_parser import FOLLOWED_RELEASE
from manage.support_report.crmsh_format import adapt


@pytest.mark.parametrize("pair", ['id="v" name="dc-version" value="{}"', 'value="{}" name="dc-version" id="v"'])
def test_version_starts_with_the_compatible_pacemaker_release(tmp_path: Path, pair: str) -> None:
    cib = f'<cib><nvpair id="a" name="other" value="1"/>\n<nvpair {pair}/></cib>'
    (tmp_path / "cib.xml").write_text(cib.format("0.1.0"))
    adapt(tmp_path, [])
    assert (tmp_path / "cib.xml").read_text() == cib.format(f"{FOLLOWED_RELEASE}+0.1.0")
