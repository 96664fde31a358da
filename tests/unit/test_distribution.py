"""Which family a machine is of."""

import pytest

from ipc.system.linux_distribution import DEBIAN, FAMILIES, FEDORA, RHEL, SUSE, UBUNTU, family_of


@pytest.mark.parametrize(
    ("text", "family"),
    [
        ("ID=debian", DEBIAN),
        ("ID=ubuntu\nID_LIKE=debian", UBUNTU),
        ("ID=raspbian\nID_LIKE=debian", DEBIAN),
        ("ID=fedora\nVERSION_ID=42", FEDORA),
        ('NAME="Red Hat Enterprise Linux"\nID="rhel"\nID_LIKE="fedora"', RHEL),
        ('ID="rocky"\r\nID_LIKE="rhel centos fedora"\r\n', RHEL),
        ("ID='ol'\nID_LIKE='fedora'", RHEL),
        ('ID="sles_sap"\nID_LIKE="suse"', SUSE),
        ('# ID=fedora\nID="opensuse-leap"\nID_LIKE="suse opensuse"', SUSE),
        ("ID=unheard-of", DEBIAN),
        ("", DEBIAN),
    ],
)
def test_a_distribution_is_known_by_its_name_or_by_those_that_it_is_like(text, family):
    assert family_of(text.splitlines(keepends=True)) == family


def test_each_has_its_own_way_to_a_package():
    assert [family.install("chrony") for family in (DEBIAN, FEDORA, SUSE)] == [
        "apt-get install chrony",
        "dnf install chrony",
        "zypper install chrony",
    ]


def test_packages_have_the_names_of_the_family_or_of_that_which_it_is_made_of():
    assert [family.install("resource-agents-cloud", "awscli", "apache2", "resource-agents") for family in FAMILIES] == [
        "apt-get install resource-agents awscli apache2",
        "apt-get install resource-agents-base resource-agents-extra apache2",
        "dnf install resource-agents awscli2 httpd",
        "dnf install resource-agents resource-agents-cloud awscli2 httpd",
        "zypper install resource-agents aws-cli apache2",
    ]
