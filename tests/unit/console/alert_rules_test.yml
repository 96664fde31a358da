# Input for 'promtool test rules'.
rule_files:
  - ../../../examples/monitoring/pacekeeper-rules.yml
evaluation_interval: 30s
tests:
  - name: a blocked failover alerts, but a partly checked one does not
    interval: 1m
    input_series:
      - series: 'ha_cluster_scrape_success{job="pacekeeper",instance="n1",collector="pacemaker"}'
        values: 1+0x70
      - series: 'pacekeeper_service_failover{job="pacekeeper",instance="n1",service="web",state="blocked"}'
        values: 1+0x70
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - labels: '{alertname="PacekeeperFailoverBlocked"}'
            value: 1

  - name: a short failover causes no alert, and neither stale nor partitioned nodes hide an outage
    interval: 30s
    input_series:
      - series: 'ha_cluster_scrape_success{job="pacekeeper",instance="good",collector="pacemaker"}'
        values: 1+0x9
      - series: 'ha_cluster_corosync_quorate{job="pacekeeper",instance="good"}'
        values: 1+0x9
      - series: 'pacekeeper_service_served{job="pacekeeper",instance="good",service="web"}'
        values: 1 0 1 0+0x6
      - series: 'ha_cluster_scrape_success{job="pacekeeper",instance="stale",collector="pacemaker"}'
        values: 0+0x9
      - series: 'ha_cluster_corosync_quorate{job="pacekeeper",instance="stale"}'
        values: 1+0x9
      - series: 'pacekeeper_service_served{job="pacekeeper",instance="stale",service="web"}'
        values: 1+0x9
      - series: 'ha_cluster_scrape_success{job="pacekeeper",instance="alone",collector="pacemaker"}'
        values: 1+0x9
      - series: 'ha_cluster_corosync_quorate{job="pacekeeper",instance="alone"}'
        values: 0+0x9
      - series: 'pacekeeper_service_served{job="pacekeeper",instance="alone",service="web"}'
        values: 1+0x9
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing",severity="critical"}[5m])
        eval_time: 2m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="PacekeeperServiceDown"}'
            value: 1
          - labels: '{alertname="PacekeeperControllerDown"}'
            value: 1
