<cib execution-date="1798878492" validate-with="pacemaker-3.9" admin_epoch="0" epoch="11" num_updates="30" have-quorum="1" dc-uuid="node1" crm_feature_set="3.20.5">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="node1" uname="node1"/>
      <node id="node2" uname="node2"/>
    </nodes>
    <resources>
      <primitive id="power" class="stonith" type="fence_lab"/>
      <bundle id="caches">
        <podman image="localhost/redis:7" replicas="2" promoted-max="1"/>
        <network ip-range-start="172.16.20.131" host-netmask="16"/>
      </bundle>
    </resources>
    <constraints>
      <rsc_location id="first" rsc="caches" score="10" node="node1"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="node1" uname="node1" in_ccm="1798878373" crmd="1798878373" join="member" expected="member">
      <lrm id="node1">
        <lrm_resources>
          <lrm_resource id="caches-podman-1" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="caches-podman-1_monitor_60000" operation_key="caches-podman-1_monitor_60000" operation="monitor" crm_feature_set="3.20.5" transition-key="33:5:0:09437af0-d564-419e-9ad9-000af5eec22a" transition-magic="0:0;33:5:0:09437af0-d564-419e-9ad9-000af5eec22a" on_node="node1" call-id="20" rc-code="0" op-status="0" interval="60000" last-rc-change="1798878387" immediate-monitor="20:true"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="node2" uname="node2" in_ccm="1798878373" crmd="1798878373" join="member" expected="member">
      <lrm id="node2">
        <lrm_resources>
          <lrm_resource id="caches-podman-0" class="ocf" provider="heartbeat" type="podman">
            <lrm_rsc_op id="caches-podman-0_monitor_60000" operation_key="caches-podman-0_monitor_60000" operation="monitor" crm_feature_set="3.20.5" transition-key="16:16:0:09437af0-d564-419e-9ad9-000af5eec22a" transition-magic="0:0;16:16:0:09437af0-d564-419e-9ad9-000af5eec22a" on_node="node2" call-id="17" rc-code="0" op-status="0" interval="60000" last-rc-change="1798878479" immediate-monitor="17:true"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
