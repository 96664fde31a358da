"""The agents that publish measurements, with simulated hardware."""

import pytest

from ocf import HealthCPU, HealthIOWait, HealthSMART, SysInfo, attribute, ifspeed
from ocf.agent import Exit
from ocf.lib import call_timeouts, cpu_usage, node_attributes
from tests.unit.ocf.call import call

PASSED = "SMART overall-health self-assessment test result: PASSED\n"


@pytest.fixture
def published(tmp_path, monkeypatch):
    values = []
    monkeypatch.setattr("ocf.agent._DEFAULT_STATE_DIRECTORY", str(tmp_path))
    monkeypatch.setattr(node_attributes, "call_tool", lambda *words: values.append(words[4:5] or "deleted"))
    return values


@pytest.mark.parametrize(
    ("idle", "iowait", "colours"),
    [(50, 10, "green green"), (49, 11, "yellow yellow"), (10, 16, "yellow red"), (9, 15, "red yellow")],
)
def test_cpu_limits(published, tmp_path, monkeypatch, idle, iowait, colours):
    monkeypatch.setattr(cpu_usage, "_STAT", stat := tmp_path / "stat")
    later = f"cpu  {100 - idle - iowait} 0 0 {1000 + idle} {iowait} 0 0 0 30 0\n"
    monkeypatch.setattr("time.sleep", lambda _: stat.write_text(later))
    for module in (HealthCPU, HealthIOWait):
        stat.write_text("cpu  0 0 0 1000 0 0 0 0 0 0\n")
        assert call(module.AGENT, "reload-agent").code == Exit.OK
    assert published == [(colour,) for colour in colours.split()]


@pytest.mark.parametrize(
    ("reports", "code", "colour"),
    [
        ([PASSED + "Temperature:        68 Celsius", "SMART Health Status: OK"], Exit.OK, "yellow"),
        ([PASSED + "Temperature:        68 Celsius", PASSED.replace("PASSED", "FAILED!")], Exit.OK, "red"),
        (["open failed", "SMART Health Status: OK\nCurrent Drive Temperature:     70 C"], Exit.NOT_INSTALLED, "red"),
        ([PASSED, "open failed"], Exit.NOT_INSTALLED, None),
    ],
)
def test_worst_drive_decides_and_a_stop_keeps_the_result(published, monkeypatch, reports, code, colour):
    outputs = iter(reports)
    monkeypatch.setattr(call_timeouts, "run", lambda *_: call_timeouts.CommandExit(0, next(outputs)))
    given = {"drives": "/dev/a /dev/b", "smartctl": "/bin/true"}
    assert [call(HealthSMART.AGENT, action, given).code for action in ("start", "stop")] == [code, Exit.OK]
    assert published == ([(colour,)] if colour else [])


@pytest.mark.parametrize(
    ("report", "given", "colour"),
    [
        ("Current Drive Temperature:     0 C\nDrive Trip Temperature:        0 C", {}, "green"),
        ("Current Drive Temperature:     255 C", {}, "green"),
        ("Current Drive Temperature:     1 C", {}, "yellow"),
        ("Temperature:    -273 Celsius", {}, "green"),
        ("Temperature:    62 Celsius", {}, "green"),
        ("Temperature:    62 Celsius", {"temp_upper_limit": "60"}, "red"),
        ("Warning  Comp. Temp. Threshold:     82 Celsius\nTemperature:    75 Celsius", {}, "green"),
        ("Warning  Comp. Temp. Threshold:     82 Celsius\nTemperature:    83 Celsius", {}, "red"),
    ],
)
def test_missing_sensors_and_nvme_limits(published, monkeypatch, report, given, colour):
    monkeypatch.setattr(call_timeouts, "run", lambda *_: call_timeouts.CommandExit(0, PASSED + report))
    assert call(HealthSMART.AGENT, "start", {"smartctl": "/bin/true", **given}).code == Exit.OK
    assert published == [(colour,)]


@pytest.mark.parametrize(
    ("interface", "mode", "speed"),
    [("bond", "active-backup 1", 100), ("vlan", "802.3ad 4", 880), ("virtio", "", 0), ("ib", "", 2500), ("no", "", 0)],
)
def test_speed_of_stacked_interfaces(published, tmp_path, monkeypatch, interface, mode, speed):
    monkeypatch.setattr(ifspeed, "_INTERFACES", tmp_path)
    files = {"a/speed": "1000", "b/speed": "100", "virtio/speed": "-1", "vlan/uevent": "DEVTYPE=vlan"}
    files |= {"bond/bonding/mode": mode, "bond/bonding/slaves": "a b", "bond/bonding/active_slave": "b"}
    files |= {"vlan/lower_bond": "", "ib/device/infiniband/hfi1_0/ports/1/rate": "2.5 Gb/sec (1X SDR)"}
    for name in {path.partition("/")[0] for path in files}:
        files |= {f"{name}/carrier": "1", f"{name}/operstate": "up"}
    for path, text in files.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(f"{text}\n")
    assert (call(ifspeed.AGENT, "start", {"iface": interface}).code, published) == (Exit.OK, [(str(speed),)])


@pytest.mark.parametrize(
    ("module", "name", "value"),
    [
        (HealthCPU, "red_limit", "101"),
        (HealthIOWait, "dampening", "soon"),
        (HealthSMART, "drives", "--smart=off"),
        (HealthSMART, "devices", "sat sat"),
        (SysInfo, "min_disk_free", "10%"),
        (SysInfo, "disk_unit", "KM"),
        (ifspeed, "ip", "eth0"),
    ],
)
def test_invalid_value_is_named_and_changes_nothing(published, module, name, value):
    assert f"parameter {name}: {value!r}" in call(module.AGENT, "start", {name: value}).errors
    assert (call(module.AGENT, "monitor", {name: value}).code, published) == (Exit.NOT_RUNNING, [])


def test_attribute_stops_without_a_controller_and_is_reset_later(published, monkeypatch):
    assert call(attribute.AGENT, "start").code == Exit.OK
    with monkeypatch.context() as outage:
        outage.setattr(attribute, "cluster_answer", lambda *_: None)
        outage.setattr(node_attributes, "call_tool", lambda *_: "not connected")
        assert [call(attribute.AGENT, action).code for action in ("stop", "monitor")] == [Exit.OK, Exit.NOT_RUNNING]
    monkeypatch.setattr(attribute, "cluster_answer", lambda *_: 'name="flag" host="n1" value="1"')
    assert [call(attribute.AGENT, action).code for action in ("monitor", "stop")] == [Exit.GENERIC, Exit.OK]
    assert published == [("1",), ("0",)]


@pytest.mark.parametrize(
    ("second", "colour"), [(PASSED.replace("PASSED", "FAILED!"), "red"), ("Unknown USB bridge", "green")]
)
def test_all_drives_are_checked_by_default(published, monkeypatch, second, colour):
    outputs = {
        "--scan": "/dev/sda -d scsi # /dev/sda, SCSI device\n/dev/nvme0 -d nvme # /dev/nvme0, NVMe device\n",
        "-H -c -A /dev/sda": PASSED,
        "-H -c -A -d nvme /dev/nvme0": second,
    }
    monkeypatch.setattr(call_timeouts, "run", lambda run, _: call_timeouts.CommandExit(0, outputs[" ".join(run[1:])]))
    assert (call(HealthSMART.AGENT, "start", {"smartctl": "/bin/true"}).code, published) == (Exit.OK, [(colour,)])
