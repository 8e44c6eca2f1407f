---
# Takes partner__step, a step of src/primacy/controller/partner/__main__.py, and partner__more, its further arguments.
- name: "Pair: {{ partner__step }}"
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -m, primacy.controller.partner, "{{ partner__step }}"]
    stdin: "{{ partner__wish | combine(partner__more | default({})) | to_json }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false # the program changes nothing then
  register: partner__done
  changed_when: partner__done.rc == 0 and (partner__done.stdout | from_json).changed
  failed_when: false

- name: Fail with the step's message
  ansible.builtin.fail:
    msg: "{{ partner__done.stderr or partner__done.msg }}"
  when: partner__done.rc != 0

- name: Report a service that does not answer, or a resource that is kept
  ansible.builtin.debug:
    msg: "{{ (partner__done.stdout | from_json).warning }}"
  when: "'warning' in partner__done.stdout | from_json"
