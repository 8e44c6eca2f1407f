---
- name: Report the extensions that wait for a restart
  ansible.builtin.debug:
    msg: >-
      ExtensionAwaitsRestart: PostgreSQL has yet to load the libraries of {{ postgresql__made.waiting | join(', ') }}. Nothing was
      restarted. HINT: `primacy restart --pending` restarts one node at a time, and then creates the extensions.
  when: postgresql__made.waiting | length > 0
