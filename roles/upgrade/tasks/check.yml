---
- name: Try the upgrade without downtime
  ansible.builtin.command: "{{ upgrade__node_program }} upgrade check"
  register: upgrade__checked
  changed_when: false
  failed_when: upgrade__checked.stdout is not match('{')

- name: Report the findings and the expected downtime
  vars:
    upgrade__report: "{{ upgrade__checked.stdout | from_json }}"
  block:
    - name: Report warnings
      ansible.builtin.debug:
        msg: "{{ item.message }} HINT: {{ item.hint }}"
      loop: "{{ upgrade__report.findings | default([]) | selectattr('severity', 'equalto', 'warning') }}"
      loop_control:
        label: "{{ item.check }}"

    - name: Check that nothing prevents the upgrade
      ansible.builtin.assert:
        that: upgrade__checked.rc == 0
        quiet: true
        fail_msg: |-
          {% for finding in upgrade__report.findings | default([]) if finding.severity == 'error' %}
          UpgradeRefused: on {{ inventory_hostname }}: {{ finding.message }} HINT: {{ finding.hint }}
          {% else %}
          UpgradeRefused: on {{ inventory_hostname }}: {{ upgrade__report.message | default('') }} HINT: {{
          upgrade__report.remedy | default('') }}
          {% endfor %}
          PostgreSQL {{ upgrade__version }} is installed, and {{ upgrade__plan.from_version }} continues to serve.

    - name: Report the expected downtime
      ansible.builtin.debug:
        msg: >-
          PostgreSQL {{ upgrade__plan.from_version }} can be upgraded to {{ upgrade__version }}. Writes are expected to stop for about
          {{ upgrade__report.expected_downtime_s }} s.{{ ' To upgrade, omit upgrade_check_only.' if upgrade_check_only | bool else '' }}
      when: upgrade__report.expected_downtime_s is number
