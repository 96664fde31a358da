<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="node1">
    <instance_attributes id="nodes-1">
     <nvpair id="nodes-1-rack" name="rack" value="a"/>
    </instance_attributes>
    <utilization id="capacity">
     <nvpair id="capacity-cpu" name="cpu" value="8"/>
    </utilization>
   </node>
   <node id="2" uname="node2"/>
  </nodes>
  <resources>
   <primitive id="power" class="stonith" type="fence_test">
    <instance_attributes id="power-params">
     <nvpair id="power-params-vmtype" name="vmtype" value="qemu"/>
     <nvpair id="power-params-pcmk-host-list" name="pcmk_host_list" value="node1 node2"/>
    </instance_attributes>
   </primitive>
   <group id="site">
    <primitive id="web" class="ocf" provider="test" type="Service">
     <instance_attributes id="web-params">
      <nvpair id="web-params-port" name="port" value="80"/>
     </instance_attributes>
     <utilization id="web-needs">
      <nvpair id="web-needs-cpu" name="cpu" value="1"/>
     </utilization>
     <operations>
      <op id="web-monitor" name="monitor" interval="10s"/>
     </operations>
    </primitive>
   </group>
   <clone id="dbs">
    <meta_attributes id="dbs-meta">
     <nvpair id="dbs-meta-promotable" name="promotable" value="true"/>
    </meta_attributes>
    <primitive id="db" class="ocf" provider="test" type="Service">
     <instance_attributes id="db-params">
      <nvpair id="db-params-port" name="port" value="5432"/>
     </instance_attributes>
     <operations>
      <op id="db-monitor" name="monitor" interval="10s"/>
      <op id="db-promoted" name="monitor" interval="9s" role="Promoted"/>
     </operations>
    </primitive>
   </clone>
   <primitive id="mail" class="ocf" provider="test" type="Service">
    <instance_attributes id="mail-params">
     <nvpair id="mail-params-port" name="port" value="25"/>
    </instance_attributes>
    <meta_attributes id="mail-meta">
     <nvpair id="mail-meta-target-role" name="target-role" value="Stopped"/>
    </meta_attributes>
    <operations>
     <op id="mail-monitor" name="monitor" interval="10s"/>
    </operations>
   </primitive>
  </resources>
  <constraints>
   <rsc_order id="db-first" first="dbs" first-action="promote" then="site" then-action="start"/>
   <rsc_colocation id="with-db" rsc="site" with-rsc="dbs" with-rsc-role="Promoted" score="100"/>
   <rsc_location id="cli-ban-mail-on-node2" rsc="mail" node="node2" role="Started" score="-INFINITY"/>
   <rsc_location id="past" rsc="mail">
    <rule id="expired" score="1">
     <date_expression id="until" operation="lt" end="2001-01-01"/>
    </rule>
   </rsc_location>
   <rsc_ticket id="needs-data" rsc="mail" ticket="data"/>
  </constraints>
  <fencing-topology>
   <fencing-level id="level" target="node2" index="1" devices="power"/>
  </fencing-topology>
  <tags>
   <tag id="all">
    <obj_ref id="site"/>
   </tag>
  </tags>
  <alerts>
   <alert id="notify" path="/bin/true">
    <recipient id="admin" value="root"/>
   </alert>
  </alerts>
  <rsc_defaults>
   <meta_attributes id="defaults">
    <nvpair id="defaults-resource-stickiness" name="resource-stickiness" value="1"/>
   </meta_attributes>
  </rsc_defaults>
 </configuration>
 <status>
  <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
   <transient_attributes id="1">
    <instance_attributes id="status-1">
     <nvpair id="status-1-master-db" name="master-db" value="10"/>
     <nvpair id="status-1-fail-count-web.monitor_10000" name="fail-count-web#monitor_10000" value="1"/>
     <nvpair id="status-1-last-failure-web.monitor_10000" name="last-failure-web#monitor_10000" value="1700000000"/>
    </instance_attributes>
   </transient_attributes>
   <lrm id="1">
    <lrm_resources>
     <lrm_resource id="web" class="ocf" provider="test" type="Service">
      <lrm_rsc_op id="web_last_failure_0" operation_key="web_monitor_10000" operation="monitor" interval="10000" call-id="1" rc-code="1" op-status="0" transition-key="1:1:0:x" transition-magic="0:1;1:1:0:x" crm_feature_set="3.19.0" last-rc-change="1700000000" exec-time="1" queue-time="0" op-digest="db9d5ab922381b6e3d742136f71a399f"/>
      <lrm_rsc_op id="web_last_0" operation_key="web_start_0" operation="start" interval="0" call-id="2" rc-code="0" op-status="0" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x" crm_feature_set="3.19.0" last-rc-change="1700000000" exec-time="1" queue-time="0" op-digest="db9d5ab922381b6e3d742136f71a399f"/>
     </lrm_resource>
     <lrm_resource id="db" class="ocf" provider="test" type="Service">
      <lrm_rsc_op id="db_last_0" operation_key="db_promote_0" operation="promote" interval="0" call-id="1" rc-code="0" op-status="0" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x" crm_feature_set="3.19.0" last-rc-change="1700000000" exec-time="1" queue-time="0" op-digest="423df69746f5b03c08fda5f86d201c04"/>
     </lrm_resource>
     <lrm_resource id="mail" class="ocf" provider="test" type="Service">
      <lrm_rsc_op id="mail_last_0" operation_key="mail_monitor_0" operation="monitor" interval="0" call-id="1" rc-code="7" op-status="0" transition-key="1:1:7:x" transition-magic="0:7;1:1:7:x" crm_feature_set="3.19.0" last-rc-change="1700000000" exec-time="1" queue-time="0" op-digest="ae54815b4a657511ce83db5262174d00"/>
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
   <transient_attributes id="2">
    <instance_attributes id="status-2">
     <nvpair id="status-2-master-db" name="master-db" value="5"/>
    </instance_attributes>
   </transient_attributes>
   <lrm id="2">
    <lrm_resources>
     <lrm_resource id="web" class="ocf" provider="test" type="Service">
      <lrm_rsc_op id="web_last_0" operation_key="web_monitor_0" operation="monitor" interval="0" call-id="1" rc-code="7" op-status="0" transition-key="1:1:7:x" transition-magic="0:7;1:1:7:x" crm_feature_set="3.19.0" last-rc-change="1700000000" exec-time="1" queue-time="0" op-digest="db9d5ab922381b6e3d742136f71a399f"/>
     </lrm_resource>
     <lrm_resource id="db" class="ocf" provider="test" type="Service">
      <lrm_rsc_op id="db_last_0" operation_key="db_start_0" operation="start" interval="0" call-id="1" rc-code="0" op-status="0" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x" crm_feature_set="3.19.0" last-rc-change="1700000000" exec-time="1" queue-time="0" op-digest="423df69746f5b03c08fda5f86d201c04"/>
     </lrm_resource>
     <lrm_resource id="mail" class="ocf" provider="test" type="Service">
      <lrm_rsc_op id="mail_last_0" operation_key="mail_monitor_0" operation="monitor" interval="0" call-id="1" rc-code="7" op-status="0" transition-key="1:1:7:x" transition-magic="0:7;1:1:7:x" crm_feature_set="3.19.0" last-rc-change="1700000000" exec-time="1" queue-time="0" op-digest="ae54815b4a657511ce83db5262174d00"/>
     </lrm_resource>
    </lrm_resources>
   </lrm>
  </node_state>
  <tickets>
   <ticket_state id="data" granted="true" last-granted="1700000000"/>
  </tickets>
 </status>
</cib>
