<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Pacekeeper node</short>
  <description>Cluster traffic: nodes and the arbiter (694), joining nodes (9899-9914), remote nodes (3121), and IGMP for multicast links.</description>
  <port protocol="udp" port="694"/>
  <port protocol="tcp" port="694"/>
  <port protocol="tcp" port="9899-9914"/>
  <port protocol="tcp" port="3121"/>
  <protocol value="igmp"/>
</service>
