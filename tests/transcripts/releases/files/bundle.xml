<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="node1"/>
   <node id="2" uname="node2"/>
  </nodes>
  <resources>
   <primitive id="far" class="ocf" provider="pacemaker" type="remote"/>
   <bundle id="box">
    <podman image="web"/>
    <network control-port="3122"/>
    <primitive id="web" class="ocf" provider="test" type="Service">
     <instance_attributes id="web-params">
      <nvpair id="web-params-port" name="port" value="80"/>
     </instance_attributes>
     <operations>
      <op id="web-monitor" name="monitor" interval="10s"/>
     </operations>
    </primitive>
   </bundle>
  </resources>
  <constraints/>
 </configuration>
 <status>
  <node_state id="1" uname="node1" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="1">
    <lrm_resources/>
   </lrm>
  </node_state>
  <node_state id="2" uname="node2" in_ccm="true" crmd="online" join="member" expected="member">
   <lrm id="2">
    <lrm_resources/>
   </lrm>
  </node_state>
 </status>
</cib>
