<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1" execution-date="1700000000" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="option-3" name="shutdown-lock" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="2" uname="n2"/>
    </nodes>
    <resources>
      <primitive id="fencing" class="stonith" type="fence_xvm"/>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="2" uname="n2" in_ccm="false" crmd="offline" join="down" expected="down">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fencing" class="stonith" type="fence_xvm" shutdown-lock="1699996000"/>
          <lrm_resource id="r4" class="ocf" type="Dummy" provider="heartbeat">
            <lrm_rsc_op id="r4_monitor_20000" operation_key="r4_monitor_20000" operation="monitor" crm_feature_set="3.16.1" transition-key="14:1:0:90000000-0000-4000-8000-000000000000" transition-magic="0:0;14:1:0:90000000-0000-4000-8000-000000000000" on_node="n2" call-id="14" rc-code="0" op-status="0" interval="20000" last-rc-change="1699909000"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
