- name: Check the variables
  ansible.builtin.assert:
    quiet: true
    that:
      - inventory_hostname in _pacekeeper_hosts
      - pacekeeper_cluster_name is defined
      - pacekeeper_replace is not string and pacekeeper_remove is not string
      - pacekeeper_powered_off is not string and pacekeeper_powered_off is subset(pacekeeper_remove)
      - pacekeeper_secrets | reject('match', '[^/]+/[^/]+$') | list == []
      - pacekeeper_secrets.values() | reject('string') | list == []
      - pacekeeper_secrets.values() | select('search', '\\n') | list == []
    fail_msg: The role's variables do not meet this assertion. See 'crm help manual ansible'.

- name: Examine the machine
  pacekeeper_crm:
    command: [cluster, info]
    check_command: [cluster, info]
  register: _pacekeeper_info

- name: Check the node name
  ansible.builtin.assert:
    quiet: true
    that: _pacekeeper_info.output.state in ['new', 'removed'] or pacekeeper_node_name == _pacekeeper_info.output.node
    fail_msg: This machine is already the node {{ _pacekeeper_info.output.node }}. Correct pacekeeper_node_name.
  when: pacekeeper_node_name != ''

- name: Record the machine's state
  ansible.builtin.set_fact:
    _pacekeeper_machine: >-
      {{ _pacekeeper_info.output | combine({
      'host': inventory_hostname,
      'node': pacekeeper_node_name or _pacekeeper_info.output.node,
      'options': ['--node-name=' ~ pacekeeper_node_name] if pacekeeper_node_name else []}) }}

# The batch excludes hosts that are unreachable, have failed, or are left out by --limit or serial.
- name: Collect the states of the machines that responded
  ansible.builtin.set_fact:
    _pacekeeper_seen: "{{ ansible_play_batch | sort | map('extract', hostvars, '_pacekeeper_machine') | list }}"

- name: Set up the cluster from one host
  ansible.builtin.include_tasks:
    file: cluster.yml
    apply:
      any_errors_fatal: true
  when: inventory_hostname == _pacekeeper_leader.host
