"""The records of measured power-off times: which measurement counts, and for which device."""

import pytest
from msgspec.structs import replace

from cib.document import Document
from cib.operations import apply_requests
from crmd.daemon import power_off_file
from crmd.daemon.power_off_file import FILE_NAME, load_power_off_times, save_power_off_times
from stonith.device import Device
from stonith.power_off_times import KEPT_MEASUREMENTS, PowerOffTimes, device_digest, power_off_ms, publish_request

BMC = Device("bmc", "fence_ipmilan", {"ip": "192.0.2.1", "password": "one", "url": "https://admin:one@bmc/"})


def cib(status=""):
    return Document.from_bytes(f'<cib epoch="1"><configuration/><status>{status}</status></cib>'.encode())


def measured(*times_ms):
    record = PowerOffTimes()
    for took_ms in times_ms:
        record = record.with_measurement(BMC, took_ms, 0)
    return record


def read(record, device=BMC, target="n2"):
    document = cib()
    apply_requests(document, [publish_request("n2", record)])
    return power_off_ms(document, device, target)


def changed(**parameters):
    return replace(BMC, parameters=BMC.parameters | parameters)


def test_a_measurement_is_rounded_up_and_applies_to_one_target():
    assert [read(measured(each)) for each in (0, 1200, 1201)] == [100, 1200, 1300]
    assert read(measured(1200), target="N2") == 1200
    assert read(measured(1200), target="n1") is None


def test_a_slow_measurement_counts_at_once_and_outlasts_several_fast_ones():
    assert read(measured(1000, 1000, 7000)) == 7000
    assert read(measured(7000, *[1000] * (KEPT_MEASUREMENTS - 1))) == 7000
    assert read(measured(7000, *[1000] * KEPT_MEASUREMENTS)) == 1000


def test_a_repeated_measurement_changes_nothing():
    assert measured(1210, 1290) == measured(1210)


def test_the_serial_increases_although_the_clock_was_set_back():
    first = PowerOffTimes().with_measurement(BMC, 1000, 5000)
    assert first.with_measurement(BMC, 2000, 10).serial > first.serial == 5000


@pytest.mark.parametrize(
    "device",
    [
        replace(BMC, agent="fence_redfish"),
        changed(ip="192.0.2.2"),
        changed(power_wait="5"),
        changed(pcmk_off_action="reboot"),
        changed(url="https://admin:one@other/"),
    ],
)
def test_a_changed_device_is_not_measured(device):
    assert read(measured(1000), device) is None


@pytest.mark.parametrize(
    "device",
    [
        replace(BMC, id="renamed"),
        changed(delay="5", pcmk_delay_base="5s", pcmk_delay_max="9s", priority="1"),
        changed(password="two", hexadecimal_key="ab", url="https://admin:two@bmc/"),
    ],
)
def test_the_digest_depends_on_neither_secrets_nor_delays(device):
    assert device_digest(device) == device_digest(BMC)


@pytest.mark.parametrize(("serial", "times"), [("x", "100"), ("1", ""), ("1", "-5"), ("1", "9" * 5000), ("1", "1 x")])
def test_an_invalid_record_is_no_measurement(serial, times):
    values = f'id="power-off-times-n2" target="n2" serial="{serial}" devices="{device_digest(BMC)}:{times}"'
    assert power_off_ms(cib(f"<power_off_times {values}/>"), BMC, "n2") is None


@pytest.mark.parametrize("content", [b"", b"\xff", b"[]", b'{"n2": {"serial": 1, "by_device": {"a b": []}}}'])
def test_an_invalid_file_is_no_measurement(tmp_path, content):
    (tmp_path / FILE_NAME).write_bytes(content)
    assert load_power_off_times(tmp_path) == {}


def test_a_file_that_cannot_be_updated_is_deleted(tmp_path, monkeypatch):
    def full_disk(*_arguments):
        raise OSError("No space left on device")

    save_power_off_times(tmp_path, {"n2": measured(1000)})
    assert load_power_off_times(tmp_path) == {"n2": measured(1000)}
    monkeypatch.setattr(power_off_file, "replace_file", full_disk)
    save_power_off_times(tmp_path, {"n2": measured(1000, 9000)})
    assert load_power_off_times(tmp_path) == {}
