- name: Remove nodes
  vars:
    _pacekeeper_removal: [cluster, remove, -y, --if-needed]
    _pacekeeper_unconfirmed: "{{ pacekeeper_remove | reject('in', pacekeeper_powered_off) | list }}"
  block:
    # These come first, because removing a running node while they still have votes could lose quorum.
    - name: Remove the nodes that are powered off
      pacekeeper_crm:
        command: "{{ _pacekeeper_removal + ['--powered-off'] + pacekeeper_powered_off }}"
        check_command: "{{ ['--dry-run'] + _pacekeeper_removal + ['--powered-off'] + pacekeeper_powered_off }}"
      when: pacekeeper_powered_off != []

    - name: Stop and remove the other nodes
      pacekeeper_crm:
        command: "{{ _pacekeeper_removal + _pacekeeper_unconfirmed }}"
        check_command: "{{ ['--dry-run'] + _pacekeeper_removal + _pacekeeper_unconfirmed }}"
      when: _pacekeeper_unconfirmed != []
  rescue:
    - name: Report the failed removal
      vars:
        _pacekeeper_offline: >-
          {{ _pacekeeper_unconfirmed | intersect(_pacekeeper_machine.nodes) | difference(_pacekeeper_machine.members) }}
      ansible.builtin.fail:
        msg: >-
          {{ ansible_failed_result.msg }}. The configuration was not applied.
          {% for node in _pacekeeper_offline %}If you have verified that {{ node }} is powered off or was reinstalled,
          add {{ node }} to pacekeeper_powered_off. {% endfor %}
