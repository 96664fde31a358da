site_name: Pacekeeper
site_description: High-availability cluster manager
docs_dir: docs/user
site_dir: build/site
use_directory_urls: false
strict: true
theme:
  name: readthedocs
  highlightjs: false # it is loaded from the internet
extra_css: [manual.css]
markdown_extensions:
  - toc:
      permalink: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
nav:
  - index.md
  - Introduction: [concepts.md, safety.md, platforms.md, differences.md, glossary.md]
  - Getting started: [demo.md, installation.md, tutorial.md]
  - Cluster setup: [networks.md, quorum.md, timeouts.md, corosync.md]
  - Fencing (STONITH): [fencing.md, sbd.md]
  - Resources: [resources.md, constraints.md, failures.md, cib-xml.md, remote-nodes.md, bundles.md, live-migration.md, geo-clusters.md]
  - Recipes: [applications.md, web-server.md, nfs.md, drbd.md, postgresql.md, databases.md, cluster-filesystems.md, load-balancers.md, clouds.md]
  - Administration: [crm.md, crm-mon.md, console.md, maintenance.md, rolling-restart.md, nodes.md, node-options.md, upgrade.md, backup.md, remote-administration.md]
  - Automation: [apply.md, scripting.md, unattended-setup.md, ansible.md]
  - Testing: [drill.md]
  - Monitoring: [health.md, logging.md, alerts.md, metrics.md, incidents.md]
  - Security: [security.md, keys.md]
  - Troubleshooting: [troubleshooting.md]
  - Migration: [from-pacemaker.md, from-heartbeat.md, from-keepalived.md, from-cman.md]
  - Reference:
      [crm-reference.md, tools.md, ha-cf.md, options.md, rest-api.md, agents.md, writing-agents.md,
       json-reference.md, health-codes.md, files.md, performance.md]
