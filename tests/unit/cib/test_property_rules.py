"""A user is warned that the daemons do not evaluate rules in cluster properties."""

from lxml import etree

from cib.checking.ignored_settings import check_ignored_settings


def test_only_a_property_set_with_a_rule_causes_a_warning():
    pair = '<nvpair name="maintenance-mode" value="true"/>'
    root = etree.fromstring(
        f'<cib><configuration><crm_config><cluster_property_set id="always">{pair}</cluster_property_set>'
        f'<cluster_property_set id="nightly"><rule/>{pair}</cluster_property_set></crm_config></configuration></cib>'
    )

    (warning,) = check_ignored_settings(root)

    assert "nightly has a rule" in warning.text
    assert "maintenance-mode" in warning.text
