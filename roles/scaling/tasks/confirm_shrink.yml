---
- name: Ask for the names of the nodes that shall end
  ansible.builtin.pause:
    prompt: >-
      {{ primacy_surplus | join(', ') }} will leave the cluster '{{ primacy_cluster }}'. The machines are terminated, the data
      volumes stay. Type the names to go on
  register: scaling__typed
  when: shrink_confirm is not defined

- name: Did a person name them?
  ansible.builtin.assert:
    that: scaling__named | sort == primacy_surplus
    quiet: true
    fail_msg: >-
      NotConfirmed: primacy_node_count is {{ primacy_node_count }}, so {{ primacy_surplus | join(', ') }} would leave the
      cluster and their machines be terminated; named are {{ scaling__named | join(', ') | default('none', true) }}. Nothing
      was changed. HINT: type their names, or say -e shrink_confirm={{ primacy_surplus | join(',') }}.
  vars:
    scaling__named: "{{ shrink_confirm | default(scaling__typed.user_input | default('', true)) | string | regex_findall('[a-z0-9-]+') }}"
