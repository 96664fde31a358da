"""A user is warned that access control must not depend on a rule."""

from lxml import etree

from cib.checking.ignored_settings import check_ignored_settings


def test_only_enable_acl_with_a_rule_causes_a_warning():
    pair = '<nvpair name="maintenance-mode" value="true"/><nvpair name="enable-acl" value="true"/>'
    root = etree.fromstring(
        f'<cib><configuration><crm_config><cluster_property_set id="always">{pair}</cluster_property_set>'
        f'<cluster_property_set id="nightly"><rule/>{pair}</cluster_property_set></crm_config></configuration></cib>'
    )

    (warning,) = check_ignored_settings(root)

    assert "enable-acl" in warning.text
