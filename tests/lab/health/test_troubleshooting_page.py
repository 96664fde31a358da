"""Runs the manual's diagnostic and recovery commands on a three-node cluster."""

import pytest

from tests.lab.plain_site import PlainSite, plain_machines
from tests.manual import block

PAGES = ("troubleshooting", "health", "incidents", "logging", "drill", "keys", "live-migration")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1200)]

CONFIGURATION = """\
primitive fence-n1 stonith:fence_lab socket={lab}/power pcmk_host_list="n1 n2 n3" op monitor interval=1h
primitive db ocf:pacekeeper:Dummy op monitor interval=10s
primitive vm ocf:pacekeeper:Dummy op monitor interval=10s
location db-home db 100: n1
location vm-home vm 100: n1
"""
LOG = "/var/log/pacekeeper/ha-log"


@pytest.mark.long(seconds=90, watches=tuple(f"docs/user/{page}.md" for page in PAGES))
def test_diagnostic_and_recovery_commands_work() -> None:
    with plain_machines(3) as site:
        site.form(fencing=False)
        site.do("crm -w configure load update -", stdin=CONFIGURATION.format(lab=site.lab.directory))
        site.wait_running_on("db", "n1")
        diagnose(site)
        migrate(site)
        recover(site)


def diagnose(site: PlainSite) -> None:
    # These commands report findings through their exit status, and a lab node has some, such as a single link.
    for example, expected in (
        (block("troubleshooting.md", "Start with these commands"), "Migration Summary"),
        (block("health.md", "# Health checks and service status"), "OK "),
        (block("drill.md", "## Running a drill"), "started there"),
    ):
        output = site.ask("\n".join(f"{command}\necho status $?" for command in example.commands))
        assert expected in output, output
        assert output.count("status 0\n") + output.count("status 1\n") == len(example.commands), output
        assert "Traceback" not in output, output
        assert "usage:" not in output.lower(), output

    dc = site.transcript("crmadmin -D -q").strip()
    for example, expected in (
        (block("incidents.md", "# Incidents, downtime"), "Downtime"),
        (block("troubleshooting.md", "## A resource does not start"), "No failed operations"),
        (block("troubleshooting.md", "## A resource moved or restarted"), "db-home"),
        (block("troubleshooting.md", "or the simulator"), "Recover"),
        (block("troubleshooting.md", "## A node is UNCLEAN"), ""),
        (block("troubleshooting.md", "## A node does not join"), "hears"),
        (block("troubleshooting.md", "## No quorum"), "n3 member"),
        (block("troubleshooting.md", "## The configuration is rejected"), ""),
        (block("troubleshooting.md", "List the conflicting copies"), "n3: done"),
    ):
        assert expected in site.transcript(example.text, dc)

    site.do(block("troubleshooting.md", "## Collecting a report").replacing({"/tmp": "/run"}).text)
    assert "analysis.txt" in site.do("tar tf /run/outage.tar.bz2")


def migrate(site: PlainSite) -> None:
    site.do(f"mv {LOG} {LOG}.1\n" + block("logging.md", "## Log rotation").text)
    site.do(block("live-migration.md", "Enable live migration for the resource").text)
    site.wait_running_on("vm", "n2")
    site.says(f"cat {LOG}", "migrate_to")
    site.do(block("live-migration.md", "or disable live migration").text)
    site.do(block("live-migration.md", "Then probe the remaining nodes").text)
    site.wait_running_on("vm", "n2")


def recover(site: PlainSite) -> None:
    site.do("crm -w resource stop db")
    site.do(block("troubleshooting.md", "### Running an agent by hand").text)
    site.do(block("troubleshooting.md", "Afterwards, stop the resource").text)
    site.do("cibadmin -Q >/var/lib/pacekeeper/cib/kept-3.xml; crm -w resource start db")
    assert "Stopped" in site.transcript(block("troubleshooting.md", "import it as a shadow CIB").text)

    site.do("crm -w resource stop fence-n1")
    site.do(block("keys.md", "## Resource secrets").text, stdin="hunter2\n")
    assert site.do("cat /var/lib/pacekeeper/secrets/fence-n1/password", "n2").strip() == "hunter2"

    site.do("heartbeat stop", "n2")
    site.lab.power_cut("n3")
    site.says("crm_mon -1; crm_resource --locate -r db", "WITHOUT quorum", "NOT running")
    site.do(block("troubleshooting.md", "### Running without quorum").text)
    site.wait_running_on("db", "n1")
    site.do("heartbeat start", "n2")
    site.says("crm_mon -1", "partition with quorum", "Online: [ n1 n2 ]")
    site.do(block("troubleshooting.md", "Restore the default policy").text)
    assert "no-quorum-policy" not in site.transcript("crm configure show")
