---
# Takes partner__step, a step of src/primacy/controller/partner/__main__.py, and partner__more, its further arguments.
- name: "Pair: {{ partner__step }}"
  primacy.primacy.controller:
    program: partner
    step: "{{ partner__step }}"
    request: "{{ partner__request | combine(partner__more | default({})) }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false # the program changes nothing then
  register: partner__done

- name: Report a service that does not answer, or a resource that is kept
  ansible.builtin.debug:
    msg: "{{ partner__done.result.warning }}"
  when: "'warning' in partner__done.result"
