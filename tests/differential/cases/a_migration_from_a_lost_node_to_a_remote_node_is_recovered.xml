<cib execution-date="1798886596" crm_feature_set="3.20.5" validate-with="pacemaker-3.9" epoch="9" num_updates="4" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="node1"/>
      <node id="2" uname="node2"/>
      <node id="remote1" uname="remote1" type="remote"/>
    </nodes>
    <resources>
      <primitive id="power" class="stonith" type="fence_lab"/>
      <primitive id="remote1" class="ocf" provider="pacemaker" type="remote"/>
      <primitive id="guest" class="ocf" provider="lab" type="Ledger">
        <meta_attributes id="guest-meta_attributes">
          <nvpair name="allow-migrate" value="true" id="guest-meta_attributes-allow-migrate"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="node1" in_ccm="1798886571" crmd="1798886571" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="remote1" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="remote1_last_0" operation_key="remote1_start_0" operation="start" crm_feature_set="3.20.5" transition-key="69:2:0:69b0c9c6-2839-4ed1-908f-62fd43d274a9" transition-magic="0:0;69:2:0:69b0c9c6-2839-4ed1-908f-62fd43d274a9" on_node="node1" call-id="1000000002" rc-code="0" op-status="0" interval="0" last-rc-change="1798886579"/>
          </lrm_resource>
          <lrm_resource id="guest" class="ocf" provider="lab" type="Ledger">
            <lrm_rsc_op id="guest_last_0" operation_key="guest_monitor_0" operation="monitor" crm_feature_set="3.20.5" transition-key="2:3:7:69b0c9c6-2839-4ed1-908f-62fd43d274a9" transition-magic="0:7;2:3:7:69b0c9c6-2839-4ed1-908f-62fd43d274a9" on_node="node1" call-id="11" rc-code="7" op-status="0" interval="0" last-rc-change="1798886579"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="node2" in_ccm="0" crmd="0" join="down" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="remote1" class="ocf" provider="pacemaker" type="remote">
            <lrm_rsc_op id="remote1_last_0" operation_key="remote1_monitor_0" operation="monitor" crm_feature_set="3.20.5" transition-key="23:2:7:69b0c9c6-2839-4ed1-908f-62fd43d274a9" transition-magic="0:7;23:2:7:69b0c9c6-2839-4ed1-908f-62fd43d274a9" on_node="node2" call-id="1000000001" rc-code="7" op-status="0" interval="0" last-rc-change="1798886576"/>
          </lrm_resource>
          <lrm_resource id="guest" class="ocf" provider="lab" type="Ledger">
            <lrm_rsc_op id="guest_last_0" operation_key="guest_start_0" operation="start" crm_feature_set="3.20.5" transition-key="41:3:0:69b0c9c6-2839-4ed1-908f-62fd43d274a9" transition-magic="0:0;41:3:0:69b0c9c6-2839-4ed1-908f-62fd43d274a9" on_node="node2" call-id="13" rc-code="0" op-status="0" interval="0" last-rc-change="1798886580"/>
            <lrm_rsc_op id="guest_migrate_to_0" operation_key="guest_migrate_to_0" operation="migrate_to" crm_feature_set="3.20.5" transition-key="20:9:0:69b0c9c6-2839-4ed1-908f-62fd43d274a9" transition-magic="-1:193;20:9:0:69b0c9c6-2839-4ed1-908f-62fd43d274a9" on_node="node2" call-id="-1" rc-code="193" op-status="-1" interval="0" last-rc-change="1798886591" migrate_source="node2" migrate_target="remote1"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="remote1" uname="remote1" remote_node="true" in_ccm="1798886579" node_fenced="0" emptied="0" absent="">
      <lrm id="remote1">
        <lrm_resources>
          <lrm_resource id="guest" class="ocf" provider="lab" type="Ledger">
            <lrm_rsc_op id="guest_last_0" operation_key="guest_monitor_0" operation="monitor" crm_feature_set="3.20.5" transition-key="22:9:7:69b0c9c6-2839-4ed1-908f-62fd43d274a9" transition-magic="0:7;22:9:7:69b0c9c6-2839-4ed1-908f-62fd43d274a9" on_node="remote1" call-id="14" rc-code="7" op-status="0" interval="0" last-rc-change="1798886591" migrate_source="node2" migrate_target="remote1"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
