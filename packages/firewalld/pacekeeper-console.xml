<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Pacekeeper web console</short>
  <description>HTTPS access to the web console and the REST API.</description>
  <port protocol="tcp" port="7630"/>
</service>
