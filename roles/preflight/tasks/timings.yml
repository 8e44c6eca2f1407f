---
- name: Check the timings as the agent does
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -m, primacy.preflight.timings, "{{ preflight_profile }}", "{{ preflight_timings | to_json }}"]
  register: preflight__timings
  changed_when: false
  check_mode: false
  delegate_to: localhost
  become: false

- name: Refuse timings that could allow two writers
  ansible.builtin.assert:
    that: preflight__timings.stdout == ''
    quiet: true
    fail_msg: >-
      TimingsImpossible: the profile '{{ preflight_profile }}' with failover_agent_timings {{ preflight_timings }}:
      {{ preflight__timings.stdout }}.
      HINT: take a whole profile, or make the sum fit.

- name: Is the version of PostgreSQL one that this project installs?
  ansible.builtin.assert:
    that: preflight_postgres_version | int in range(13, 19)
    quiet: true
    fail_msg: >-
      PostgresVersionMissing: postgresql_version is {{ preflight_postgres_version }}, possible are 13 to 18, as far as the
      hosts' package sources have them (Debian 13: 17).
      HINT: leave postgresql_version out for the default.
