"""An error about a valid crm line points at the word that caused it."""

import pytest

from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.working_copy import WorkingCopy

EMPTY = b"""<cib validate-with="pacemaker-3.9"><configuration>
<crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"""


@pytest.mark.parametrize(
    ("line", "word"),
    [
        ("primitive web ocf:pacekeeper:Dummy", "web"),
        ("group other missing", "missing"),
        ("group other web", "web"),
        ("monitor missing 10s", "missing"),
        ("monitor web 10s", "web"),
        ("property web: a=1", "web"),
        ("primitive db ocf:pacekeeper:Dummy params $id-ref=missing", "missing"),
        ('xml <primitive id="web"/>', "web"),
        ('xml <primitiv id="db"/>', "primitiv"),
    ],
)
def test_error_marks_the_offending_word(line, word):
    copy = WorkingCopy.from_bytes(EMPTY)
    copy.enter("primitive web ocf:pacekeeper:Dummy op monitor interval=10s")
    copy.enter("group shop web")
    with pytest.raises(LanguageError) as raised:
        copy.enter(line)
    assert line[raised.value.start : raised.value.end] == word
