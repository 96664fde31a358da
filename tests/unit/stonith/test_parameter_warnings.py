"""Fencing parameters from Pacemaker 2.1 keep their meaning, and ignored values produce a warning."""

import pytest

from manage.configuration.checks.verify import verify_cib
from stonith.agent_metadata import parse_metadata
from stonith.device import Device
from stonith.fencing_plan import alternatives
from stonith.host_mapping import agent_parameters, format_host_map, parse_host_map
from stonith.parameter_warnings import parameter_warnings
from tests.unit.stonith.test_hosts import AGENT


def device(**parameters):
    return Device("power", "fence_x", parameters)


@pytest.mark.parametrize(
    ("written", "plug"),
    [
        (r"Prod\ DB\ 1", "Prod DB 1"),
        (r"a\;b\:c", "a;b:c"),
        (r"a\\", "a\\"),
        (r"DOMAIN\vm", r"DOMAIN\vm"),
        ("1:2", "1:2"),
    ],
)
def test_agent_receives_the_unescaped_plug(written, plug):
    configured = device(pcmk_host_map=f"n1:{written} n2:7")
    assert [agent_parameters(configured, parse_metadata(AGENT), node)["plug"] for node in ("n1", "n2")] == [plug, "7"]


def test_formatted_host_map_is_read_back():
    plugs = {"n1": "Prod DB; 1", "n2": "a\\", "n3": "2,3"}
    assert parse_host_map(format_host_map(plugs)) == plugs


@pytest.mark.parametrize(
    ("parameters", "reboot", "off"),
    [
        ({"action": "off"}, "off", "off"),
        ({"action": "poweroff"}, "poweroff", "poweroff"),
        ({"action": "off", "pcmk_reboot_action": "cycle"}, "cycle", "off"),
        *(({"action": action}, "reboot", "off") for action in ("", "reboot", "on", "status", "monitor")),
    ],
)
def test_action_applies_only_if_it_switches_the_node_off(parameters, reboot, off):
    commands = [device(**parameters).command(action) for action in ("reboot", "off", "on", "monitor")]
    assert commands == [reboot, off, "on", "monitor"]


def test_reboot_with_action_off_uses_the_off_command():
    ((step,),) = alternatives("reboot", [device(action="off")], None, {"fence_x": parse_metadata(AGENT)})
    assert step.device.command(step.action) == "off"


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("pcmk_host_map", "n1:db copy", "'copy' in pcmk_host_map is ignored"),
        ("pcmk_host_map", "n1:5, 6", "'6' in pcmk_host_map is ignored"),
        ("pcmk_host_map", "n1:;n2:2", "'n1:' in pcmk_host_map is ignored"),
        ("pcmk_host_map", "n1:1;N1:2", "lists N1 twice"),
        ("pcmk_host_map", r"n1:a\b", "with the backslash"),
        ("pcmk_delay_base", "n1:5s;n2:soon", "'n2:soon' in pcmk_delay_base is ignored"),
        ("pcmk_delay_max", "long", "expected a duration"),
        ("pcmk_off_retries", "many", "expected a whole number"),
        ("pcmk_host_check", "static", "expected one of"),
        ("pcmk_hostlist", "n1", "no such fencing parameter"),
        ("action", "off", "treated as pcmk_reboot_action=off"),
        ("action", "status", "action=status is ignored"),
    ],
)
def test_verify_warns_about_an_ignored_value(name, value, expected):
    cib = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
    <nodes/><resources><primitive id="power" class="stonith" type="fence_x"><instance_attributes id="a">
    <nvpair id="b" name="{name}" value="{value}"/></instance_attributes></primitive></resources><constraints/>
    </configuration><status/></cib>"""
    (warning,) = (report.text for report in verify_cib(cib.encode()) if report.code == "fencing.parameter")
    assert expected in warning


def test_valid_parameters_produce_no_warning():
    valid = device(pcmk_host_map=r"n1:a\ b; n2=2,3;", pcmk_delay_base="n1:0 n2:5s", pcmk_action_limit="-1")
    assert not list(parameter_warnings(valid))
