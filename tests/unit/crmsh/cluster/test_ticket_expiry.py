"""A ticket that booth does not renew is lost at its expiry time. No other ticket expires."""

import time

import pytest

from cib.catalogue.supported_resource_classes import NAME
from cib.document import Document
from crmd.daemon.booth_renewals import missed_renewals
from crmsh.tools import cibadmin, crm_simulate, crm_ticket
from manage.geo_tickets import booth_files, booth_leases
from manage.state.status.reader import read_status
from pengine.scheduler import schedule
from pengine.unpack import unpack
from tests.unit.crmsh.configuration.test_constraint_retargeting import CLUSTER
from tests.unit.crmsh.destinations import destinations_of
from tests.unit.crmsh.shell import run

NOW = 1_800_000_000
END = NOW + 600
SITE = 305685262  # Booth's ID of the site 192.0.2.1
BOOTH = '<group id="g-booth"><primitive id="booth" class="ocf" provider="pacemaker" type="booth-site"/></group>'


class Site:
    """A CIB file in which the resource `a` depends on the ticket T, and a clock."""

    def __init__(self, directory):
        self.cib, self.now = directory / "cib.xml", NOW
        self.cib.write_text(
            CLUSTER.replace("<nvpair", f'<nvpair id="stack" name="cluster-infrastructure" value="{NAME}"/><nvpair')
            .replace("<resources>", f"<resources>{BOOTH}")
            .replace("<constraints/>", '<constraints><rsc_ticket id="t" rsc="a" ticket="T"/></constraints>')
        )

    def ticket(self, options):
        assert crm_ticket.main(f"-t T --force {options}".split()) == 0

    def booth_grants(self, expires):
        self.ticket(f"-g -S owner --attr-value={SITE} -S expires --attr-value={expires} -S term --attr-value=0")

    def may_run_at(self, now):
        self.now = now
        return bool(destinations_of(self.cib.read_bytes(), "a"))


@pytest.fixture
def site(tmp_path, monkeypatch):
    site = Site(tmp_path)
    monkeypatch.setenv("CIB_file", str(site.cib))
    monkeypatch.setattr(time, "time", lambda: site.now)
    monkeypatch.setattr(booth_leases, "DIRECTORY", tmp_path)
    return site


def test_a_ticket_is_lost_from_its_expiry_until_its_renewal(site):
    site.booth_grants(END)
    for options in ("--standby", "--activate", "-S replica -v current"):
        site.ticket(options)
    assert site.may_run_at(END - 1)
    assert not site.may_run_at(END)
    site.booth_grants(END + 600)
    assert site.may_run_at(END)


def test_pacemaker_mode_ignores_the_expiry(site):
    site.booth_grants(END)
    assert schedule(unpack(Document.of(site.cib.read_bytes(), "CIB")), END).cluster.tickets["T"] == (True, False)


def test_a_manual_ticket_does_not_expire(site):
    site.booth_grants(NOW - 50)
    assert site.may_run_at(END)
    site.booth_grants(END + 1)  # After a restart, booth can write the current time, rounded up.
    assert site.may_run_at(END + 600)


@pytest.mark.parametrize(
    ("conf", "is_manual"),
    [
        ('ticket = "T"\n  mode = MANUAL # no arbitrator', True),
        ("ticket = __defaults__\nmode = manual\nticket = T", True),
        ("ticket = S\nmode = manual\nticket = T\n# mode = manual", False),
    ],
)
def test_a_switch_to_manual_mode_ends_the_lease(site, tmp_path, conf, is_manual):
    site.booth_grants(END)
    (tmp_path / "booth.conf").write_text(conf)
    site.booth_grants(END)
    assert site.may_run_at(END) == is_manual


def test_a_grant_by_hand_does_not_expire(site):
    site.booth_grants(END)
    site.ticket("-g")
    assert site.may_run_at(END)


def test_a_renewal_by_an_older_release_is_respected(site):
    site.booth_grants(END)
    site.ticket(f"-S expires -v {END + 300}")
    assert site.may_run_at(END)


def test_a_simulated_grant_overrides_the_expiry(site):
    site.booth_grants(END)
    assert crm_simulate.main(["-x", str(site.cib), "--ticket-grant", "T", "-S", "--in-place"]) == 0
    state = unpack(Document.of(site.cib.read_bytes(), "CIB"), as_run=True)
    assert schedule(state, END).cluster.tickets["T"] == (True, False)


def test_the_expiry_is_reported_with_a_command(site):
    site.booth_grants(END)
    assert not run(site.cib, "resource stop g-booth").failed
    (line,) = (each for each in run(site.cib, "cluster health").out.splitlines() if "ticket T will expire" in each)
    assert "crm resource start g-booth" in line
    site.now = END
    for command, text in (("cluster health", "ticket T expired on"), ("explain a", "ticket T has expired")):
        out = run(site.cib, command).out
        assert text in out
        assert "crm resource start g-booth" in out
        assert "ticket grant" not in out
    assert any("ticket T has expired" in note for note in read_status(site.cib.read_bytes()).advice)
    assert "expired" in run(site.cib, "site ticket show T").out


def test_geo_init_allows_for_slow_fencing_but_keeps_a_released_file(tmp_path, monkeypatch):
    monkeypatch.setattr(booth_files, "CONF", str(tmp_path / "booth.conf"))
    monkeypatch.setattr(booth_files, "KEY", str(tmp_path / "key"))
    arguments = ["192.0.2.1", "192.0.2.2"], [], ["T"]
    files = booth_files.create(*arguments)
    assert files.values("acquire-after") == ["180"]
    assert 3 * int(*files.values("renewal-freq")) < int(*files.values("expire"))
    for wait in (b"= 60", b"= 180"):
        released = files.conf.replace(b"    renewal-freq = 120\n", b"").replace(b"= 180", wait)
        (tmp_path / "booth.conf").write_bytes(released)
        assert booth_files.create(*arguments).conf == released


def renewals(site, leader="192.0.2.1", suffix=""):
    """Return the requests that follow from a listing in which the ticket lasts 300 s longer than in the CIB."""
    expiry = time.strftime("%F %T", time.localtime(END + 300))
    listing = f"ticket: S, leader: NONE\nticket: T, leader: {leader}, expires: {expiry}{suffix}\n"
    return [request for _, request in missed_renewals(listing, Document.of(site.cib.read_bytes(), "CIB"))]


def apply(site, request):
    arguments = ["--modify", "--xpath", request.xpath, "--xml-text", request.xml.decode()]
    cibadmin.main(arguments)


def test_a_missed_renewal_extends_the_lease_to_the_time_that_booth_lists(site):
    site.booth_grants(END)
    apply(site, *renewals(site))
    assert renewals(site) == []
    assert site.may_run_at(END + 299)
    assert not site.may_run_at(END + 300)


@pytest.mark.parametrize(
    "listed", [{"leader": "192.0.2.2"}, {"leader": "NONE"}, {"suffix": " (commit pending until 2027-01-15 09:00:00)"}]
)
def test_only_a_ticket_that_this_site_holds_is_extended(site, listed):
    site.booth_grants(END)
    assert renewals(site, **listed) == []


@pytest.mark.parametrize("option", ["-r", "-g"])
def test_a_missed_renewal_does_not_overwrite_a_later_change(site, option):
    site.booth_grants(END)
    (request,) = renewals(site)
    site.ticket(option)
    apply(site, request)
    assert b"lease-expires" not in site.cib.read_bytes()
    assert renewals(site) == []


@pytest.mark.parametrize("evidence", ["state", "configuration"])
def test_a_ticket_of_booth_is_not_granted_by_hand(site, evidence):
    if evidence == "state":
        site.booth_grants(END)
        site.ticket("--revoke")
    else:
        site.cib.with_name("booth.conf").write_text('ticket = "T"\n')
    assert "run 'booth grant T'" in run(site.cib, "site ticket grant T --force").err
    assert not site.may_run_at(NOW)
    assert not run(site.cib, "site ticket grant other --force").failed
