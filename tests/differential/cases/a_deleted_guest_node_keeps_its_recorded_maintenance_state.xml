<cib execution-date="1798882868" validate-with="pacemaker-3.9" admin_epoch="0" epoch="21" num_updates="9" have-quorum="1" dc-uuid="node2" crm_feature_set="3.20.5">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair name="maintenance-mode" value="true" id="cib-bootstrap-options-maintenance-mode"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="node1" uname="node1"/>
      <node id="node2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="power" class="stonith" type="fence_lab"/>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="node1" uname="node1" in_ccm="1798882866" crmd="1798882866" join="member" expected="member"/>
    <node_state id="node2" uname="node2" in_ccm="1798882863" crmd="1798882863" join="member" expected="member">
      <lrm id="node2">
        <lrm_resources>
          <lrm_resource id="b-0" class="ocf" provider="pacemaker" type="remote" container="b-podman-0">
            <lrm_rsc_op id="b-0_last_0" operation_key="b-0_monitor_0" operation="monitor" crm_feature_set="3.20.5" transition-key="1:11:7:50851947-97ef-431a-b0e8-974696612bc2" transition-magic="0:0;1:11:7:50851947-97ef-431a-b0e8-974696612bc2" on_node="node2" call-id="1000000002" rc-code="0" op-status="0" interval="0" last-rc-change="1798882864"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="b-0" uname="b-0" remote_node="true" in_ccm="1798882859" node_fenced="0" emptied="0" absent="" host="node2" container="b-podman-0" last_host="node2" node_in_maintenance="1" unleased="1"/>
  </status>
</cib>
