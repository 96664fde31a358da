"""Side-by-side diffs of texts and configurations."""

from __future__ import annotations

from manage.configuration.editing.text_diff import configuration_differences, differences, word_differences

BEFORE = """<cib><configuration><crm_config/><nodes/><resources><primitive id="db" class="ocf" provider="heartbeat"
 type="Dummy"><instance_attributes id="db-p"><nvpair id="db-p-password" name="password" value="old"/>
</instance_attributes></primitive></resources><constraints/></configuration></cib>"""


def test_changed_secret_is_detected_but_masked() -> None:
    after = BEFORE.replace('value="old"', 'value="new"')
    lines = configuration_differences(BEFORE.encode(), after.encode(), ("now", "then"))
    assert lines[2:] == [
        "@@ -1,2 +1,2 @@",
        " primitive db Dummy \\",
        '-\tparams password="******"',
        '+\tparams password="******"',
    ]


def test_equivalent_configurations_have_no_differences() -> None:
    after = BEFORE.replace("<constraints/>", "<constraints></constraints>")
    assert configuration_differences(BEFORE.encode(), after.encode(), ("now", "then")) == []


def test_lines_and_words_that_differ_are_marked() -> None:
    old, new = "one\ntwo three\nfour\n", "one\ntwo 3\nfour\n"
    assert differences(old, new, ("a", "b"), context=0) == ["--- a", "+++ b", "@@ -2 +2 @@", "-two three", "+two 3"]
    assert word_differences(old, new) == "two [-three-]{+3+}"
