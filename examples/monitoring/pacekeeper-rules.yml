# Prometheus alert rules for Pacekeeper. See 'crm help manual metrics'.
#
# Use one job for each cluster, with a name that starts with "pacekeeper".
# A node whose controller is down does not know the cluster's state, so the rules ignore its other metrics.
groups:
  - name: pacekeeper
    rules:
      - alert: PacekeeperScrapeFailed
        expr: |
          up{job=~"pacekeeper.*"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Cannot scrape {{ $labels.instance }}"
          description: "Check the node, its web console, and whether the API token has expired."

      - alert: PacekeeperControllerDown
        expr: |
          ha_cluster_scrape_success{collector="pacemaker"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The cluster software on {{ $labels.instance }} is not responding"
          description: "Run 'crm cluster status' on that node."

      - alert: PacekeeperClusterUnreachable
        expr: |
          count by (job) (up{job=~"pacekeeper.*"})
          unless on (job) ha_cluster_scrape_success{collector="pacemaker"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No node of {{ $labels.job }} reports current metrics"
          description: "The state of all services is unknown. Check the nodes and the API token."

      - alert: PacekeeperQuorumLost
        expr: |
          max by (job) (
            ha_cluster_corosync_quorate
            and on (job, instance) ha_cluster_scrape_success{collector="pacemaker"} == 1
          ) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No reachable node of {{ $labels.job }} has quorum"
          description: "Run 'crm cluster status' to find the missing nodes."

      - alert: PacekeeperServiceDown
        expr: |
          max by (job, service) (
            pacekeeper_service_served
            and on (job, instance) ha_cluster_scrape_success{collector="pacemaker"} == 1
            and on (job, instance) ha_cluster_corosync_quorate == 1
          ) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Service {{ $labels.service }} is down"
          description: "Run 'crm status services' for the cause."

      - alert: PacekeeperFailoverBlocked
        expr: |
          max by (job, service) (
            pacekeeper_service_failover{state="blocked"}
            and on (job, instance) ha_cluster_scrape_success{collector="pacemaker"} == 1
          ) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Service {{ $labels.service }} cannot fail over"
          description: "Run 'crm cluster health' for the cause and advice."

      - alert: PacekeeperFencingFailed
        expr: |
          max by (job, node) (
            pacekeeper_fencing_failures
            and on (job, instance) ha_cluster_scrape_success{collector="pacemaker"} == 1
          ) > 0
        labels:
          severity: critical
        annotations:
          summary: "Fencing of {{ $labels.node }} has failed"
          description: "The node's resources may be unable to fail over. Run 'crm cluster health' for advice."

      - alert: PacekeeperHealthFailure
        expr: |
          max by (job, code, node, resource) (
            pacekeeper_health_findings{result="fail"}
            and on (job, instance) ha_cluster_scrape_success{collector="pacemaker"} == 1
          ) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.code }}{{ with $labels.resource }} for {{ . }}{{ end }}{{ with $labels.node }} on {{ . }}{{ end }}"
          description: "Run 'crm cluster health' for the cause and advice."

      - alert: PacekeeperHealthWarning
        expr: |
          max by (job, code, node, resource) (
            pacekeeper_health_findings{result="warn", code!="failover.blocked"}
            and on (job, instance) ha_cluster_scrape_success{collector="pacemaker"} == 1
          ) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.code }}{{ with $labels.resource }} for {{ . }}{{ end }}{{ with $labels.node }} on {{ . }}{{ end }}"
          description: "Run 'crm cluster health' for the cause and advice."

      - alert: PacekeeperHealthCheckNotRun
        expr: |
          max by (job, check) (
            pacekeeper_health_check{result="not-run"}
            and on (job, instance) ha_cluster_scrape_success{collector="pacemaker"} == 1
          ) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.check }} health check could not be performed"
          description: "Run 'crm cluster health' for the reason."
