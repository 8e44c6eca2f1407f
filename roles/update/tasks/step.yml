---
# Runs the step update__step of src/primacy_base/hosts/update/host.py. Its answer is update__result.
- name: "Run the step {{ update__step }}"
  primacy.primacy.host_program:
    name: update
    arguments: "{{ update__request | combine({'step': update__step}) }}"
  register: update__ran
  changed_when: update__step in ['apply', 'restart', 'in_place']
  failed_when: false
  check_mode: false

- name: Stop at a host that failed
  ansible.builtin.fail:
    msg: "{{ inventory_hostname }}: {{ update__ran.msg }} No further host was changed."
  when: update__ran.result is not defined
