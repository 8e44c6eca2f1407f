---
# Runs the step update__step of src/primacy/hosts/update/host.py. Its answer is update__result.
- name: "Run the step {{ update__step }}"
  ansible.builtin.command:
    argv: [/usr/bin/python3, -c, "{{ lookup('ansible.builtin.file', 'load.py') }}"]
    stdin: >-
      {{ {'modules': update__modules, 'sources': update__sources,
      'request': update__request | combine({'step': update__step, 'tables': update__tables | default([])})} | to_json }}
  register: update__ran
  changed_when: update__step in ['apply', 'in_place']
  failed_when: false
  check_mode: false

- name: Stop at a host that failed
  ansible.builtin.fail:
    msg: "{{ inventory_hostname }}: {{ update__ran.stderr | default('', true) or update__ran.msg }} No further host was changed."
  when: update__ran.rc | default(1) != 0
