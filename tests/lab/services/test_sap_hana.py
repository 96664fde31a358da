"""Tests the SAP HANA setup of the manual with the SAPHanaSR-angi agents and mock HANA tools.

PACEKEEPER_SAPHANASR can point to the `ra` directory of the agents' source. By default, installed agents are used.
"""

import os
from collections.abc import Iterator
from pathlib import Path
from xml.etree.ElementTree import fromstring

import pytest

from tests.lab.failover_readiness import assert_ready_to_fail_over
from tests.lab.plain_site import PlainSite, plain_machines
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]

AGENTS = Path("/usr/lib/ocf/resource.d/suse")
SOURCE = os.environ.get("PACEKEEPER_SAPHANASR", "")
SITES = {"n1": "WDF", "n2": "ROT"}
ADDRESS = "172.16.20.112"
DISK, LIVE = "/usr/sap/HA1/played", "/run/played-hana"
INSTALLATION = f"""
useradd --create-home --shell /bin/bash ha1adm
exe=/usr/sap/HA1/HDB10/exe
mkdir -p $exe/python_support /usr/sap/hostctrl/exe {DISK}
for tool in $exe/{{sapcontrol,sapstartsrv,hdbnsutil,python}} /usr/sap/hostctrl/exe/saphostctrl; do
    install {Path(__file__).parent.with_name("played_hana.sh")} $tool
done
echo 'fullversion: 2.00.070.00 Build 1' >$exe/manifest
echo "PATH=$exe:\\$PATH" >~ha1adm/.profile
cd {DISK}; echo $1 >site; echo $2 >mode; touch done; chown -R ha1adm .
"""
FROM_SOURCE = f"""
mkdir -p {AGENTS} /usr/lib/SAPHanaSR-angi
install {SOURCE}/SAPHana{{Controller,Topology}} {AGENTS}
cp {SOURCE}/saphana-*-lib /usr/lib/SAPHanaSR-angi
"""
SOONER = {"interval=60": "interval=10", "interval=61": "interval=11", "interval=50": "interval=12", "7200": "5"}
CALLS = (
    ("crm_node -n", "n1", 0),
    ("crm_node -l", "1 n1 member\n2 n2 member", 0),
    ("crm_attribute -N n2 -G -n hana_ha1_roles -l reboot -q -d ''", "", 0),
    ("crm_attribute -N n2 -v ::: -n hana_ha1_roles -l reboot", "", 0),
    ("crm_attribute -N n2 -G -n hana_ha1_roles -l reboot -q -d ''", ":::", 0),
    ("crm_attribute -N n1 -v - -n hana_ha1_vhost -l forever", "", 0),
    ("crm_attribute -N n1 -G -n hana_ha1_vhost -l forever -q -d n1", "-", 0),
    ("crm_attribute -N n3 -G -n hana_ha1_vhost -l forever -q -d n3", "", 105),
    ("crm_attribute -N n2 -n standby -G -l forever -q -d off", "off", 0),
    ("crm_attribute -G -n hana_ha1_site_opMode_ -t crm_config -q -d logreplay", "logreplay", 0),
    ("crm_attribute -v '' -n hana_ha1_site_mns_WDF -t crm_config -s SAPHanaSR", "", 0),
    ("crm_attribute -v 05 -n hana_ha1_site_lpt_WDF -t crm_config -s SAPHanaSR", "", 0),
    ("crm_attribute -G -n hana_ha1_site_lpt_WDF -t crm_config -q -d ''", "05", 0),
    ("crm_attribute -G -q --promotion", "", 105),
    ("crm_attribute '' -v -inf --promotion", "", 0),
    ("crm_attribute '' -v -9000 --promotion", "", 0),
    ("crm_attribute '-N n1' -v 0 --promotion", "", 105),
    ("attrd_updater -R", "", 0),
    ("crm_attribute '' -G -q --promotion", "-9000", 0),
    ("crm_resource -W -r hana", "", 0),
    ("cibadmin -Ql | grep -c '<node_state.* crmd=\"online\"'", "2", 0),
)
"""How the agents and SAPHanaSR-showAttr call the tools, odd words too, with the output and code of Pacemaker 2.1.5."""


class HanaSite(PlainSite):
    def as_ha1adm(self, line: str, on: str) -> str:
        """What a command says, and its exit code."""
        return self.ask(f"su - ha1adm -c '{line}'; echo $?", on).strip()

    def hook(self, primary: str, state: str) -> str:
        """What susHanaSR calls when the other node gets or loses all that the primary has."""
        (other,) = (site for name, site in SITES.items() if name != primary)
        words = f"-n hana_ha1_site_srHook_{other}  -v {state} -t crm_config -s SAPHanaSR"
        return self.as_ha1adm(f"sudo /usr/sbin/crm_attribute {words}", primary)

    def replicates(self, primary: str, secondary: str) -> None:
        """Wait until both run in these roles; then they are in sync, until the secondary may be promoted."""
        self.says("crm_mon -1", f"Promoted: [ {primary} ]", f"Unpromoted: [ {secondary} ]", on=primary)
        self.says(f"cat {DISK}/mode; ls {LIVE}", "sync", "running", on=secondary)
        self.wait_running_on("hana-ip", primary)
        self.do(f"touch {LIVE}/in-sync", primary)
        assert self.hook(primary, "SOK") == "0"
        self.says(f"crm_attribute -N {secondary} --promotion hana -G", "value=100", on=primary)
        assert_ready_to_fail_over(self.lab[primary])

    def loses_sync(self, primary: str) -> None:
        self.do(f"rm {LIVE}/in-sync", primary)
        assert self.hook(primary, "SFAIL") == "0"

    def done(self, name: str) -> list[str]:
        return self.lab[name].file(f"{DISK}/done").read_text().splitlines()


@pytest.fixture
def site() -> Iterator[HanaSite]:
    """n1 has the primary, n2 is registered there; both are stopped."""
    with plain_machines(2, "resource-agents", "sudo") as plain:
        site = HanaSite(plain.lab)
        for name, mode in (("n1", "primary"), ("n2", "sync")):
            site.do(f"set -- {SITES[name]} {mode}\n{INSTALLATION}{FROM_SOURCE if SOURCE else ''}", name)
            site.do("\n".join(block("databases.md", "allow the hook to report").commands), name)
        site.form()
        yield site


@pytest.mark.long(seconds=280, watches=("crmsh/tools/crm_attribute.py",))
@pytest.mark.skipif(not SOURCE and not (AGENTS / "SAPHanaController").exists(), reason="needs SAPHanaSR-angi")
def test_the_secondary_takes_over_while_it_is_in_sync_and_the_former_primary_is_registered(site: HanaSite) -> None:
    lines = block("databases.md", "Define the HANA resources").replacing(SOONER).text
    assert "WARNING" not in site.transcript("crm configure load update -", stdin=lines)
    site.replicates("n1", "n2")
    site.assert_nothing_failed()
    assert site.transcript("crm configure verify") == ""

    # Maintenance, which ends with a refresh as the agents' manual has it.
    site.do(
        "crm -w resource maintenance hanas on; crm -w resource refresh hanas; crm -w resource maintenance hanas off"
    )
    site.replicates("n1", "n2")
    site.assert_nothing_failed()
    assert site.ask(f"ls {LIVE}", "n2") == "running\n"

    # The database crashes while the secondary lacks something: it is restarted where it is.
    site.loses_sync("n1")
    site.do(f"rm -r {LIVE}", "n1")
    site.says(f"ls {LIVE}", "running", on="n1")
    site.replicates("n1", "n2")
    assert (site.done("n1"), site.done("n2")) == ([], [])

    # It crashes while they are in sync.
    site.do(f"rm -r {LIVE}", "n1")
    site.replicates("n2", "n1")
    assert (site.done("n1"), site.done("n2"), site.lab.fencings) == (["register at n2"], ["takeover"], [])

    # The primary's node loses its power.
    site.do("crm resource cleanup")
    site.lab.power_cut("n2")
    site.wait_running_on("hana-ip", "n1")
    site.says("crm_mon -1", "Promoted: [ n1 ]", on="n1")
    site.lab["n2"].start()
    site.replicates("n1", "n2")
    assert (site.done("n1"), site.done("n2")) == (["register at n2", "takeover"], ["takeover", "register at n1"])
    site.assert_nothing_failed()

    # It does so right after the hook's word that the secondary lacks something, which no monitor has seen yet.
    site.loses_sync("n1")
    site.lab.power_cut("n1")
    site.wait("n1 is reset", lambda: len(site.lab.fencings) == 2)
    site.says("crm_attribute -N n2 --promotion hana -G", "value=-INFINITY", on="n2")
    site.lab["n1"].start()
    site.says(f"crm_mon -1; ls {LIVE}", "Promoted: [ n1 ]", "running", on="n1")
    assert site.done("n2") == ["takeover", "register at n1"]


@pytest.mark.long(seconds=30, watches=("crmsh/tools/crm_attribute.py",))
def test_agent_calls_get_pacemaker_compatible_results(site: HanaSite) -> None:
    clone = "primitive hana Stateful\nclone hanas hana meta promotable=true target-role=Stopped\n"
    site.do("crm configure load update -", stdin=clone)
    for line, output, code in CALLS:
        done = site.lab["n1"].run(["bash", "-c", line], env={"OCF_RESOURCE_INSTANCE": "hana"}, check=False)
        assert (line, done.stdout.strip(), done.returncode) == (line, output, code)

    site.ask("/usr/sbin/crm --force node fence $HOSTNAME", "n2")  # as SAPHanaSR-alert-fencing ends its own node
    site.wait("n2 has itself fenced", lambda: [name for _, _, name in site.lab.fencings] == ["n2"])


@pytest.mark.long(seconds=45, watches=("crmsh/tools/crm_attribute.py", "manage/installation/system/"))
def test_hook_calls_get_the_expected_output_and_exit_codes(site: HanaSite) -> None:
    """susHanaSR, and what SAPHanaSR-hookHelper calls as root for susTkOver and susChkSrv."""
    may_take_over = "/usr/sbin/crm_attribute -n hana_ha1_sra -G -t reboot -q 2>/dev/null; echo $?"
    assert site.hook("n1", "SFAIL") == "0"
    site.lab.power_cut("n1")
    assert "hana_ha1_site_srHook_ROT=SFAIL" in site.transcript("crm configure show SAPHanaSR", "n2")
    assert site.as_ha1adm("/usr/sbin/crm_attribute -n hana_ha1_site_srHook_ROT -v SOK", "n2")[-2:] != "\n0"
    site.wait("n1 is reset", lambda: site.lab.fencings)

    assert site.hook("n1", "SOK").endswith("102"), "or the hook would not leave its word in a file for the agent"
    assert site.ask("/usr/sbin/cibadmin -Q >/dev/null 2>&1; echo $?", "n1") == "102\n"
    site.lab["n1"].start()
    site.wait_online()
    assert site.ask(may_take_over, "n1") == "105\n"
    site.do("crm_attribute -N n1 -v T -n hana_ha1_sra -l reboot", "n1")
    assert site.ask(may_take_over, "n1") == "T\n0\n"

    # A takeover by hand is let through where the helper finds the promotable clone in maintenance, by these values.
    site.do("crm configure load update -", stdin="primitive h Stateful\nclone hanas h meta promotable=true\n")
    site.do("crm resource maintenance hanas on")
    pairs = fromstring(site.ask("/usr/sbin/cibadmin -Q", "n1")).iterfind(".//clone[@id='hanas']/meta_attributes/nvpair")
    assert {pair.get("name"): pair.get("value") for pair in pairs} == {"promotable": "true", "maintenance": "true"}

    site.ask('/usr/sbin/crm_attribute -t status -n terminate -v true -N "$(/usr/sbin/crm_node -n)"', "n2")
    site.wait("n2 has itself fenced", lambda: [name for _, _, name in site.lab.fencings] == ["n1", "n2"])
