---
- name: Look up the primary
  ansible.builtin.command: failoverctl status --json
  register: update__status
  changed_when: false
  check_mode: false
  run_once: true

- name: Update the extensions of every database
  ansible.builtin.command:
    argv: >-
      {{ ['/opt/failover-agent/current/venv/bin/primacy-node', 'upgrade', 'extensions']
      + (['--pinned', update__pinned | to_json] if update__pinned else [])
      + (['--check'] if ansible_check_mode or update_packages == 'none' else []) }}
    expand_argument_vars: false
  vars:
    update__pinned: "{{ postgresql_extensions | default([], true) | selectattr('version', 'defined') | selectattr('version') | list }}"
  register: update__extensions
  changed_when: update_packages != 'none' and update__extensions.rc == 0 and (update__extensions.stdout | from_json).extensions | length > 0
  failed_when: false
  check_mode: false
  when:
    - inventory_hostname == (update__status.stdout | from_json).holder
    - (update__status.stdout | from_json).partner.state | default('') != 'standby' # the writer's update reaches it as WAL

- name: Fail if an extension was not updated
  ansible.builtin.fail:
    msg: >-
      {{ update__error.error }}: {{ update__error.message }}. All hosts are up to date. HINT: {{ update__error.remedy }}
  vars:
    update__error: >-
      {{ {'error': 'ExtensionNotUpdated', 'message': update__extensions.stderr, 'remedy': 'Repeat the command.'}
      | combine(update__extensions.stdout | default('{}', true) | from_json) }}
  when:
    - update_packages != 'none'
    - update__extensions.rc | default(0) != 0

- name: Report the extensions # noqa: no-handler
  ansible.builtin.debug:
    msg: "{{ (update__extensions.stdout | from_json).extensions }}"
  when: update__extensions is changed

- name: Name the extensions that stay outdated
  ansible.builtin.debug:
    msg: >-
      ExtensionsLeftBehind: update_packages=none updates no extension.
      {% for one in update__outdated %}{{ one.name }} in {{ one.database }} is at {{ one.installed }}, not {{ one.available }}. {% endfor %}
      HINT: run ALTER EXTENSION … UPDATE, or this playbook with update_packages=security or all.
  vars:
    update__outdated: "{{ (update__extensions.stdout | from_json).extensions }}"
  when:
    - update_packages == 'none' and update__extensions.rc | default(1) == 0
    - update__outdated | length > 0
