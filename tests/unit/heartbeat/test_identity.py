"""Admission of incarnations, reactions to denials, and the hardware identity."""

import pytest

from heartbeat.identity.admission import Admission, Applicant
from heartbeat.identity.hardware import read_machine
from heartbeat.identity.local_identity import LocalIdentity, Reaction
from heartbeat.messages import Member, View
from heartbeat.packets import Machine, Origin

HARDWARE, OTHER = Machine(1, (10, 11)), Machine(2, (20,))


def beat(generation, nonce, sequence=1, machine=HARDWARE, **more):
    return Applicant(Member("a", generation), None if nonce is None else Origin(nonce, machine), sequence, **more)


def join(admission, applicant, now):
    assert admission.screen(applicant, now) is None
    return admission.installed(View(1, "a", (applicant.member,)))


@pytest.fixture
def admission():
    core = Admission()
    core.quiet_ms, core.deadtime_ms = 500, 1000
    join(core, beat(5, 1, sequence=100), 0)
    return core


def reaction(sender, rejection, sequence):
    return LocalIdentity(sender.origin, HARDWARE).denied("b", rejection.denial, sender.member, sequence, 0)


def test_restart_is_admitted_once_the_previous_incarnation_is_silent(admission):
    rejection = admission.screen(beat(6, 2), 499)
    assert (rejection.verdict, rejection.denial is None) == ("wait", False)
    assert admission.screen(beat(6, 2), 500) is None


def test_announced_end_admits_the_successor_at_once(admission):
    admission.screen(beat(5, None, sequence=0, has_ended=True), 1)
    assert admission.screen(beat(6, 2), 2) is None


def test_replayed_heartbeats_do_not_keep_a_dead_incarnation_alive(admission):
    for now in range(0, 3000, 100):
        admission.screen(beat(5, 1, sequence=100), now)
    assert admission.screen(beat(6, 2), 3000) is None


def test_other_hardware_needs_fencing_and_is_logged(admission):
    assert admission.screen(beat(6, 2, machine=OTHER), 60_000).verdict == "unfenced"
    admission.set_cluster_state(("a",), fencing=True)
    assert [note.event for note in join(admission, beat(6, 2, machine=OTHER), 60_001)] == ["peer.machine_changed"]
    assert admission.screen(beat(7, 3), 90_000).verdict == "unfenced"


def test_without_fencing_other_hardware_waits_for_deadtime(admission):
    admission.set_cluster_state((), fencing=False)
    assert admission.screen(beat(6, 2, machine=OTHER), 999).verdict == "wait"
    assert admission.screen(beat(6, 2, machine=OTHER), 1000) is None


def test_identical_machine_that_ran_beside_the_original_needs_fencing(admission):
    admission.screen(beat(6, 2), 100)
    admission.screen(beat(5, 1, sequence=103), 600)
    assert admission.screen(beat(6, 2), 5000).verdict == "unfenced"


@pytest.mark.parametrize("generation", [3, 5])
def test_restored_disk_takes_a_new_generation(admission, generation):
    restored = beat(generation, 2, sequence=500)
    assert reaction(restored, admission.screen(restored, 5000), 500) is Reaction.RENEW


def test_rolled_back_memory_reboots_the_node_but_a_replay_does_not(admission):
    old = beat(5, 1, sequence=40)
    rejection = admission.screen(old, 5000)
    assert reaction(old, rejection, sequence=40) is Reaction.RESET
    assert reaction(old, rejection, sequence=100) is Reaction.IGNORE


def test_denial_of_a_replayed_packet_does_not_affect_the_current_process(admission):
    current = beat(6, 2)
    join(admission, current, 5000)
    assert reaction(current, admission.screen(beat(5, 1, sequence=101), 9000), 1) is Reaction.IGNORE
    assert admission.holder_of("a") == current.member


@pytest.mark.parametrize(
    ("other", "differs"),
    [(Machine(1, (11, 12)), False), (Machine(), False), (Machine(1, (12,)), True), (Machine(2, (10, 11)), True)],
)
def test_comparison_of_machines(other, differs):
    assert HARDWARE.differs_from(other) == other.differs_from(HARDWARE) == differs


def add_interface(sysfs, name, number, assigned, **files):
    files |= {"address": f"00:00:00:00:00:{number:02x}", "addr_assign_type": assigned}
    for path, text in files.items():
        file = sysfs / "class/net" / name / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"{text}\n")


def test_hardware_identity_uses_the_permanent_addresses_of_cards(tmp_path):
    add_interface(tmp_path, "lo", 0, 0)
    add_interface(tmp_path, "veth0", 1, 1)
    assert read_machine(tmp_path) == Machine()
    add_interface(tmp_path, "br0", 2, 3)
    assert read_machine(tmp_path).addresses == (2,)
    add_interface(tmp_path, "eth0", 3, 0, device="")
    add_interface(tmp_path, "eth1", 9, 3, device="", **{"bonding_slave/perm_hwaddr": "00:00:00:00:00:04"})
    assert read_machine(tmp_path).addresses == (3, 4)
