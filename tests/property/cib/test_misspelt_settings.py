"""Every misspelling of a known setting gets a warning with the right suggestion, wherever the setting can appear."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cib.catalogue.legacy_option_names import CLUSTER_NAMES
from cib.catalogue.setting_names import ALERT_NAMES, DEVICE_NAMES, META_NAMES, OPERATION_NAMES, OPTION_NAMES
from tests.unit.options.test_ineffective_settings import reports

PLACES = {
    "property {}": OPTION_NAMES,
    "property other: {}": OPTION_NAMES,
    "primitive p Dummy meta {}": META_NAMES,
    "rsc_template t Dummy meta {}": META_NAMES,
    "primitive p Dummy\ngroup g p meta {}": META_NAMES,
    "primitive p Dummy\nclone c p meta {}": META_NAMES,
    "rsc_defaults {}": META_NAMES,
    "primitive p Dummy op stop {}": OPERATION_NAMES,
    "primitive p Dummy op monitor interval=10s op_meta {}": OPERATION_NAMES,
    "op_defaults {}": OPERATION_NAMES,
    "alert a /bin/true meta {}": ALERT_NAMES,
    "primitive f stonith:fence_x params {}": DEVICE_NAMES,
}


def misspellings(name):
    found = {name.replace("-", "_"), name.replace("_", "-"), name.replace("-", ""), name.swapcase(), name.title()}
    for index, letter in enumerate(name):
        head, tail = name[:index], name[index + 1 :]
        found |= {head + tail, head + letter * 2 + tail, f"{head}z{tail}", head + tail[:1] + letter + tail[1:]}
    return found


def unambiguous_misspellings(names):
    """Omit forms such as pcmk_of_action, which are one typo away from two names, and former names."""
    forms = {name: misspellings(name) - names - set(CLUSTER_NAMES) for name in sorted(names)}

    def is_substitution(form, name):
        return len(form) == len(name) and sum(map(str.__ne__, form, name, strict=False)) == 1

    rivals = {name: [other for other in names - {name} if other[:4] == name[:4]] for name in names}
    return {
        name: sorted(
            form for form in own if not any(form in forms[each] or is_substitution(form, each) for each in rivals[name])
        )
        for name, own in forms.items()
    }


@pytest.mark.parametrize("place", PLACES)
def test_every_setting_is_suggested_for_its_misspellings(place):
    forms = unambiguous_misspellings(PLACES[place])

    @settings(max_examples=max(3, settings.default.max_examples // 20), deadline=None)
    @given(st.fixed_dictionaries({name: st.sampled_from(each) for name, each in forms.items()}))
    def check(typos):
        found = reports(place.format(" ".join(f"{typo}=1" for typo in typos.values())))
        assert {each.severity for each in found} == {"warning"}
        for name, typo in typos.items():
            [text] = [each.text for each in found if f"'{typo}'" in each.text or each.text.startswith(f"{typo}=")]
            assert text.endswith(f"did you mean '{name}'?")

    check()
