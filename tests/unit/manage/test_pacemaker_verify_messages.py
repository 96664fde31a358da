"""Pacemaker-compatible verify messages do not depend on the wording of our own reports."""

from msgspec.structs import replace

from manage.configuration.checks.pacemaker_verify_messages import classic_lines
from manage.configuration.checks.verify import verify_cib

CIB = b"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config/><nodes/><resources><clone id="c">
<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>
<primitive id="web" class="systemd" type="nginx"/>
</clone></resources><constraints/></configuration><status/></cib>"""


def test_promotable_error_is_built_from_fields():
    (report,) = (each for each in verify_cib(CIB) if each.code == "clone.promotable")
    assert classic_lines([replace(report, text="reworded")]) == [
        "error: Resource web:0 is of type systemd and therefore cannot be used as a promotable clone resource",
        "error: Ignoring <clone> resource 'c' because configuration is invalid",
    ]
