"""Nested blocks form one recorded change."""

from ipc.change_intent import AUTOMATIC, TEXT_MAX, Intent, current_intent, intending


def test_an_inner_block_keeps_the_outer_intent():
    with intending():
        change = current_intent().id
        with intending("moved web to b", moved="web", moved_from="a"), intending("stopped web"):
            assert current_intent() == Intent(change, "moved web to b", moved="web", moved_from="a")
        assert current_intent() == Intent(change)
    assert current_intent() is None


def test_a_block_with_an_id_is_a_change_of_its_own():
    with intending("applied a file"), intending("x" * 999, change_id="other"):
        assert (current_intent().id, len(current_intent().text)) == ("other", TEXT_MAX)


def test_the_commands_of_an_agent_are_automatic(monkeypatch):
    monkeypatch.setenv("OCF_RESOURCE_INSTANCE", "db")
    with intending("moved web to b"):
        assert current_intent() == AUTOMATIC
