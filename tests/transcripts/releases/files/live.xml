<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="node1" uname="node1"/>
   <node id="node2" uname="node2"/>
  </nodes>
  <resources>
   <primitive id="power" class="stonith" type="fence_lab">
    <instance_attributes id="power-params">
     <nvpair id="power-params-socket" name="socket" value="$LAB/power"/>
     <nvpair id="power-params-pcmk-host-list" name="pcmk_host_list" value="node1 node2"/>
    </instance_attributes>
    <operations>
     <op id="power-monitor" name="monitor" interval="1h"/>
    </operations>
   </primitive>
   <group id="site">
    <primitive id="web" class="ocf" provider="lab" type="Logged">
     <instance_attributes id="web-params">
      <nvpair id="web-params-lab" name="lab" value="$LAB"/>
     </instance_attributes>
     <operations>
      <op id="web-monitor" name="monitor" interval="2s"/>
     </operations>
    </primitive>
   </group>
   <primitive id="mail" class="ocf" provider="lab" type="Logged">
    <instance_attributes id="mail-params">
     <nvpair id="mail-params-lab" name="lab" value="$LAB"/>
    </instance_attributes>
    <operations>
     <op id="mail-monitor" name="monitor" interval="2s"/>
    </operations>
   </primitive>
  </resources>
  <constraints>
   <rsc_location id="site-home" rsc="site" node="node1" score="100"/>
   <rsc_location id="power-home" rsc="power" node="node1" score="100"/>
   <rsc_location id="mail-home" rsc="mail" node="node2" score="100"/>
  </constraints>
  <op_defaults>
   <meta_attributes id="op-options">
    <nvpair id="op-options-timeout" name="timeout" value="120s"/>
   </meta_attributes>
  </op_defaults>
 </configuration>
 <status/>
</cib>
