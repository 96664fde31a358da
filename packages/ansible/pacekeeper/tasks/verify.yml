- name: Require a single cluster
  ansible.builtin.assert:
    quiet: true
    that:
      - item.cluster == pacekeeper_cluster_name | string and item.engine == pacekeeper_engine
      - item.node in _pacekeeper_machine.nodes
      - item.node in _pacekeeper_machine.members or item.state == 'stopped'
    fail_msg: >-
      {{ item.host }} is not in one cluster with {{ inventory_hostname }}, or that cluster does not have the name
      {{ pacekeeper_cluster_name }} and the stack {{ pacekeeper_engine }}. Nothing was changed.
      Compare the output of 'crm cluster info' on the hosts.
  loop: "{{ _pacekeeper_configured }}"
  loop_control:
    label: "{{ item.host }}"

# The node names of absent hosts are unknown, so they are counted.
- name: Require the absent hosts to be nodes of this cluster
  ansible.builtin.assert:
    quiet: true
    that: _pacekeeper_unseen | length <= _pacekeeper_machine.nodes | difference(_pacekeeper_names) | length
    fail_msg: >-
      The cluster on {{ inventory_hostname }} does not include all of {{ _pacekeeper_unseen | sort | join(', ') }},
      so another cluster may be running there. Nothing was changed. Include these hosts in the run.

- name: Require the nodes to remove to be outside the group
  ansible.builtin.assert:
    quiet: true
    that: _pacekeeper_unseen | length <= _pacekeeper_machine.nodes | difference(_pacekeeper_names + pacekeeper_remove) | length
    fail_msg: >-
      A node in pacekeeper_remove is still in the group {{ pacekeeper_group }}. Nothing was changed.
      Delete its host from the group.

- name: Require permission to replace nodes
  ansible.builtin.assert:
    quiet: true
    that: item.node not in _pacekeeper_machine.nodes or item.node in _pacekeeper_machine.members or item.node in pacekeeper_replace
    fail_msg: >-
      The cluster has a node named {{ item.node }}, but {{ item.host }} is not set up as that node. Nothing was changed.
      If the old machine was reinstalled or is permanently powered off, add {{ item.node }} to pacekeeper_replace.
  loop: "{{ _pacekeeper_joining }}"
  loop_control:
    label: "{{ item.host }}"

- name: Report stopped nodes
  ansible.builtin.debug:
    msg: "{{ item }} is stopped and may be under repair, so it was not started. To start it, run 'crm cluster start' there."
  loop: "{{ _pacekeeper_configured | selectattr('state', 'eq', 'stopped') | map(attribute='host') | list }}"
