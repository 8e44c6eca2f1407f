---
- name: Install the locale sources
  ansible.builtin.apt:
    name: locales
    install_recommends: false
    cache_valid_time: 3600

- name: Generate the locales
  primacy.primacy.host_program:
    name: make_locales
    arguments: {names: "{{ postgresql__locales }}", dry: "{{ ansible_check_mode }}"}
  register: postgresql__locales_made

- name: Report the locales that a real run would generate
  ansible.builtin.debug:
    msg: "locale {{ item }}: state: absent -> present"
  loop: "{{ postgresql__locales_seen.result.missing }}"
  changed_when: true
  when: ansible_check_mode

- name: Check that every locale exists
  ansible.builtin.assert:
    that: postgresql__locales_left.missing | length == 0
    quiet: true
    fail_msg: >-
      LocaleMissing: postgresql_databases uses the locale {{ postgresql__locales_left.missing | join(', ') }}, which is not available
      on {{ inventory_hostname }}. HINT: {{ 'use ' ~ postgresql__locales_left.near | join(', ') if postgresql__locales_left.near else
      'use one from /usr/share/i18n/SUPPORTED on that node' }}, or locale_provider: icu.
  vars:
    postgresql__locales_left: "{{ postgresql__locales_made.result }}"
  when: not ansible_check_mode
