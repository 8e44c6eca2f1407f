---
# The end of apply_settings.yml and apply_roles.yml, which name themselves in apply__part. It fails if a host was passed over.
- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: release_replicas.yml

- name: Name the hosts that are behind
  hosts: "{{ groups | primacy.primacy.controller_host if 'apply_behind' in groups else '!all' }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  vars:
    apply__silent: "{{ groups['apply_behind'] | sort | join(', ') }}"
    apply__hint: >-
      HINT: when they answer, run `primacy apply --only {{ apply__part }}` again. `primacy replace HOST` replaces one that is lost.
  tasks:
    - name: Fail if no host answered
      ansible.builtin.fail:
        msg: "HostUnreachable: no node or pooler answers SSH: {{ apply__silent }}. Nothing was changed. HINT: see `primacy status`."
      when: "'apply_reached' not in groups"

    - name: Report the hosts that a real run would pass over
      ansible.builtin.debug:
        msg: "These hosts are stopped or do not answer, and would stay behind: {{ apply__silent }}. {{ apply__hint }}"
      when: ansible_check_mode

    - name: Fail because hosts were passed over
      ansible.builtin.fail:
        msg: >-
          HostsBehind: the {{ apply__part }} were applied, except on the hosts that are stopped or do not answer: {{ apply__silent }}.
          {{ apply__hint }}
      when: not ansible_check_mode
