"""Every option in the catalogue either has an effect or is documented as ignored."""

import pytest

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.catalogue.operation_attributes import OPERATION_ATTRIBUTES
from cib.catalogue.resource_meta import CLONE_META, DEVICE_META, GROUP_META, RESOURCE_META
from crmsh.help.options import option_page
from crmsh.tools import crm_resource
from docs.make_options import PAGE
from manage.configuration.editing.option_listing import options_text
from tests.unit.options.carried_out import CARRIED_OUT
from tests.unit.options.decided import DECIDED

PLACES = {
    "cluster": CLUSTER_OPTIONS,
    "resource": RESOURCE_META,
    "clone": CLONE_META,
    "group": GROUP_META,
    "device": DEVICE_META,
    "operation": OPERATION_ATTRIBUTES,
}
CATALOGUE = {(place, each.name): each for place, settings in PLACES.items() for each in settings}
EFFECTS = (*DECIDED, *CARRIED_OUT)
IGNORED = [key for key, each in CATALOGUE.items() if each.ignored]


@pytest.mark.parametrize("effect", EFFECTS, ids=lambda effect: f"{effect.place}-{effect.name}")
def test_changing_one_option_changes_the_outcome(effect):
    assert len({repr(seen) for seen in effect.seen.values()}) > 1, "the row shows no difference"
    assert {value: effect.play(f"{effect.name}={value}" if value else "") for value in effect.seen} == effect.seen
    value = list(effect.seen)[-1]
    for name in CATALOGUE[effect.place, effect.name].older:
        assert effect.play(f"{name}={value}") == effect.seen[value], f"by its former name {name}"


def test_each_setting_has_an_effect_or_is_ignored_and_not_both():
    shown = {(effect.place, effect.name) for effect in EFFECTS}
    written_by_programs = {key for key, each in CATALOGUE.items() if each.generated or each.private}
    assert CATALOGUE.keys() - shown - written_by_programs == set(IGNORED), "add a row, or use `without_effect`"
    assert shown <= CATALOGUE.keys() - set(IGNORED)


def test_every_enumerated_value_is_tested():
    tried = {(effect.place, effect.name, value) for effect in EFFECTS for value in effect.seen}
    assert {(*key, word) for key, each in CATALOGUE.items() for word in each.words} - tried == set()


@pytest.mark.parametrize(("place", "name"), IGNORED)
def test_ignored_option_is_marked_in_the_manual_and_help(place, name, capsys):
    said = f"has no effect: {CATALOGUE[place, name].ignored}"
    assert any(line.startswith(f"| `{name}` ") and said in line for line in PAGE.read_text().splitlines())
    assert said in option_page(name)
    if place == "cluster":
        assert said in options_text(everything=True).split(f"* {name}: ")[1].split("\n\n")[0]
    else:
        assert crm_resource.main(["--list-options=primitive"]) == 0
        assert said in capsys.readouterr().out.split(f"* {name}: ")[1].splitlines()[1]
