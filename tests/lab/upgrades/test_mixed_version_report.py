"""A report contains no credentials although one member still runs a release that does not mask them."""

import pytest

from tests.lab import debian_package
from tests.lab.debian_site import machines
from tests.lab.upgrades.test_serving_upgrade import V1_1

pytestmark = pytest.mark.lab

SECRET = "marked-credential"
CONFIGURATION = f"""\
primitive app ocf:pacekeeper:Dummy description="password={SECRET}" op monitor interval=10s timeout=60s
alert chat /bin/false to "https://bot:{SECRET}@chat.invalid/hooks/{SECRET}"
"""
SEARCH = f"find /run/report -type f -exec sh -c 'bzip2 -cdfq \"$1\" | grep -q {SECRET}' search {{}} ';' -print"


@pytest.mark.long(seconds=90, watches=("manage/report/", "crmsh/tools/report_collector.py"))
def test_the_data_of_an_older_member_is_masked():
    def files_with_the_secret(collector):
        site.do("crm report -d -f 1H /run/report", collector)
        return site.do(SEARCH, collector).split()

    with machines(packages=["openssh-server", "bzip2"]) as site:
        site.allow_ssh()
        site.install(["node1"])
        site.install(["node2"], package=debian_package.of_release(V1_1))
        site.form(["node2", "node1"])
        site.configure(CONFIGURATION)
        site.wait_running("app")
        assert "/run/report/node2/cib.xml" in files_with_the_secret("node2")
        assert files_with_the_secret("node1") == []
        assert "******" in site.do("cat /run/report/node2/cib.xml")
