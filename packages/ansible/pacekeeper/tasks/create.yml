# A second cluster would start every service a second time, so every host must be known to have none.
- name: Require an answer from every host
  ansible.builtin.assert:
    quiet: true
    that: _pacekeeper_unseen == []
    fail_msg: >-
      No host in this run has quorum, and a cluster may be running on {{ _pacekeeper_unseen | sort | join(', ') }}.
      Nothing was changed. Make these hosts reachable, and do not exclude them with --limit or serial.

- name: Require machines that have never been in a cluster
  vars:
    _pacekeeper_used: "{{ _pacekeeper_seen | rejectattr('state', 'eq', 'new') | map(attribute='host') | list }}"
  ansible.builtin.assert:
    quiet: true
    that: >-
      _pacekeeper_used == [] or (_pacekeeper_used == [inventory_hostname]
      and _pacekeeper_machine.interrupted and _pacekeeper_machine.nodes | length <= 1)
    fail_msg: >-
      No host has quorum, but there are cluster files on {{ _pacekeeper_used | join(', ') }}. Nothing was changed.
      Run 'crm cluster info' there, and start the cluster or restore it from a backup.

- name: Require permission to create a cluster
  ansible.builtin.assert:
    quiet: true
    that: pacekeeper_create | bool
    fail_msg: No host belongs to a cluster. If the inventory is complete, add '-e pacekeeper_create=true' to create one.

- name: Start the first node
  vars:
    _pacekeeper_init: [cluster, init, --if-needed, "--name={{ pacekeeper_cluster_name }}", "--engine={{ pacekeeper_engine }}"]
    _pacekeeper_options: >-
      {{ _pacekeeper_machine.options + (['--fast-failover'] if pacekeeper_fast_failover | bool else [])
      + pacekeeper_init_options }}
  pacekeeper_crm:
    command: "{{ _pacekeeper_init + _pacekeeper_options }}"
    check_command: "{{ ['--dry-run'] + _pacekeeper_init + _pacekeeper_options }}"
