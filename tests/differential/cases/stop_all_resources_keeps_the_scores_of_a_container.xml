<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="0" execution-date="1700000000" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="option-1" name="stonith-enabled" value="false"/>
        <nvpair id="option-3" name="stop-all-resources" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
    </nodes>
    <resources>
      <bundle id="b2">
        <podman image="image"/>
      </bundle>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="b2-podman-0" class="ocf" type="podman" provider="heartbeat">
            <lrm_rsc_op id="b2-podman-0_last_0" operation_key="b2-podman-0_start_0" operation="start" crm_feature_set="3.16.1" transition-key="5:1:0:90000000-0000-4000-8000-000000000000" transition-magic="0:0;5:1:0:90000000-0000-4000-8000-000000000000" on_node="n1" call-id="5" rc-code="0" op-status="0" interval="0" last-rc-change="1699907000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
