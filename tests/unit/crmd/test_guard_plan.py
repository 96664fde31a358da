"""The configuration determines which units and disks are guarded on each node."""

import pytest

from cib.document import Document
from crmd.recorded.guard_plan import GuardPlan
from lrmd.systemd.guard_list import GuardedDisk
from manage.configuration.editing.working_copy import WorkingCopy
from tests.unit.crmsh.samples import EMPTY

WEB = "primitive web systemd:web"
OTHER = "primitive other ocf:pacekeeper:Dummy"
DISK = "primitive fs ocf:pacekeeper:Filesystem device=/dev/sdb1 directory=/srv fstype=ext4"
GUARDED, OPEN = {"web.service": False}, {"web.service": True}


def guards(lines, node):
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    for line in ("node 1: a attributes site=east", "node 2: b", *lines.split(";")):
        copy.enter(line)
    return GuardPlan(Document.from_bytes(copy.text.encode(), "the CIB"), 0).for_node(node)


def units(lines, node="a"):
    """Return for each guarded unit whether its guard is open."""
    return {each.name: each.in_maintenance for each in guards(lines, node).units}


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (WEB, GUARDED),
        ("primitive web lsb:web", GUARDED),
        ("rsc_template unit systemd:web;primitive web @unit", GUARDED),
        (f"{WEB} meta target-role=Stopped", GUARDED),
        (OTHER, {}),
        (f"{WEB} meta is-managed=false", {}),
        (f"{WEB};group g web meta is-managed=false", {}),
        (f"{WEB};rsc_defaults is-managed=false", {}),
        ("primitive srv systemd:srv.mount meta is-managed=false", {"srv.mount": False}),
        (f"{WEB} meta maintenance=true", OPEN),
        (f"{WEB};property maintenance-mode=true", OPEN),
        (f"{WEB};clone c web", {}),
        (f"{WEB};clone c web meta clone-max=1", GUARDED),
        (f"{WEB};{OTHER};group g other web;clone c g", GUARDED),
        (f"{WEB};{OTHER};clone c web;order o Mandatory: other c", GUARDED),
        (f"{WEB};{OTHER};clone c web;order o Mandatory: c other", {}),
        ("primitive lvm ocf:heartbeat:lvmlockd;clone c lvm", {"lvmlockd.service": False, "lvmlocks.service": False}),
        ("primitive dlm ocf:pacemaker:controld;clone c dlm", {"dlm.service": False}),
        ("primitive db ocf:pacekeeper:postgresql;clone c db", {"postgresql.service": False}),
        ("primitive db ocf:pacekeeper:postgresql;clone c db meta target-role=Stopped", {"postgresql.service": True}),
    ],
)
def test_units_are_guarded_while_the_cluster_controls_them(lines, expected):
    assert units(lines) == expected


@pytest.mark.parametrize(
    "location",
    [
        "g resource-discovery=never -inf: b",
        "g resource-discovery=never rule -inf: #uname eq b",
        "/^g/ resource-discovery=never -inf: b",
        "web resource-discovery=exclusive rule 0: site eq east",
    ],
)
def test_a_node_without_probes_may_run_the_unit_for_itself(location):
    lines = f"{WEB};group g web;location l {location}"
    assert (units(lines, "a"), units(lines, "b")) == (GUARDED, {})


def test_a_ban_keeps_the_guard():
    assert units(f"{WEB};location l web -inf: a") == GUARDED


def test_maintenance_of_a_node_opens_only_its_guards():
    lines = f"{WEB};node 3: c attributes maintenance=on"
    assert (units(lines, "a"), units(lines, "c")) == (GUARDED, OPEN)


def test_a_disk_is_guarded_unless_it_is_cloned():
    assert guards(f"{DISK} meta is-managed=false", "a").disks == (GuardedDisk("/dev/sdb1", "/srv"),)
    assert guards(f"{DISK};clone c fs", "a").disks == ()
