"""Detection of the Linux distribution family, and its package names."""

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
def test_family_is_detected_from_id_or_id_like(text, family):
    assert family_of(text.splitlines(keepends=True)) == family


def test_install_command_uses_the_familys_package_manager():
    assert [family.install("chrony") for family in (DEBIAN, FEDORA, SUSE)] == [
        "apt-get install chrony",
        "dnf install chrony",
        "zypper install chrony",
    ]


def test_package_names_are_translated_for_each_family():
    assert [family.install("resource-agents-cloud", "awscli", "apache2", "resource-agents") for family in FAMILIES] == [
        "apt-get install resource-agents awscli apache2",
        "apt-get install resource-agents-base resource-agents-extra apache2",
        "dnf install resource-agents awscli2 httpd",
        "dnf install resource-agents resource-agents-cloud awscli2 httpd",
        "zypper install resource-agents aws-cli apache2",
    ]
