<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="option-2" name="shutdown-lock" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="3" uname="n3"/>
    </nodes>
    <resources>
      <template id="template-42" class="ocf" provider="heartbeat" type="Dummy"/>
      <primitive id="r1" template="template-42"/>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="r1" class="ocf" type="Dummy" provider="heartbeat" shutdown-lock="1699999990"/>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="3" uname="n3" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="r1" class="ocf" type="Dummy" provider="heartbeat">
            <lrm_rsc_op id="r1_last_failure_0" operation_key="r1_monitor_0" operation="monitor" crm_feature_set="3.16.1" transition-key="12:1:7:90000000-0000-4000-8000-000000000000" transition-magic="4:5;12:1:7:90000000-0000-4000-8000-000000000000" on_node="n3" call-id="12" rc-code="5" op-status="4" interval="0" last-rc-change="1699999970"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
