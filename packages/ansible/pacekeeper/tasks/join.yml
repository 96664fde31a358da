# If an unrelated invitation stays open, the new one uses the next port.
- name: Wait for the previous invitation to close
  ansible.builtin.wait_for:
    port: 9899
    state: stopped
    timeout: 130
  failed_when: false

- name: Invite {{ _pacekeeper_new.host }}
  block:
    - name: Create a token for {{ _pacekeeper_new.host }}
      pacekeeper_crm:
        command: [cluster, add, "{{ _pacekeeper_new.node }}", --valid=2]
      register: _pacekeeper_invitation
      no_log: true
      changed_when: false
  rescue:
    - name: Report the error that no_log has hidden
      ansible.builtin.fail:
        msg: "{{ _pacekeeper_invitation.msg }}"

- name: Join {{ _pacekeeper_new.host }}
  delegate_to: "{{ _pacekeeper_new.host }}"
  pacekeeper_crm:
    command: >-
      {{ ['cluster', 'join', '--if-needed', '--token-file=-'] + _pacekeeper_new.options
      + (['--standby'] if pacekeeper_standby | bool else [])
      + (['-y'] if _pacekeeper_new.node in pacekeeper_replace else []) }}
    stdin: "{{ _pacekeeper_invitation.output.command | default('') }}"
