---
# For update.yml. Sets postgresql__to_write to the settings in which postgresql.conf differs from the inventory.
# `primacy maintain` sets update_keeps_settings, because a job's inventory may be outdated.
- name: Read postgresql.conf
  ansible.builtin.slurp:
    src: "{{ postgresql__config_dir }}/postgresql.conf"
  register: postgresql__written

- name: Find the settings that differ
  vars:
    postgresql__differing: >-
      {{ postgresql__written.content | b64decode | primacy.primacy.conf_differing(postgresql__files['postgresql.conf']) }}
    # They depend on programs, units or data that other playbooks put in place.
    postgresql__beyond: "{{ postgresql__differing | intersect(['archive_mode', 'archive_command', 'restore_command', 'data_directory']) }}"
    postgresql__is_kept: "{{ update_keeps_settings | default(false) | bool }}"
  block:
    - name: Record the settings to write
      ansible.builtin.set_fact:
        postgresql__to_write: "{{ [] if postgresql__beyond or postgresql__is_kept else postgresql__differing }}"

    - name: Report settings that need another playbook
      ansible.builtin.debug:
        msg: >-
          postgresql.conf on {{ inventory_hostname }} is left as it is, because {{ postgresql__beyond | join(', ') }} would change. HINT:
          run `primacy apply` first, or `primacy backup enable` or `disable` to switch backups.
      when: postgresql__beyond | length > 0 and not postgresql__is_kept

    - name: Report settings that an unattended run does not write
      ansible.builtin.debug:
        msg: >-
          postgresql.conf on {{ inventory_hostname }} is left as it is, although this inventory differs in
          {{ postgresql__differing | join(', ') }}. HINT: give this job the current inventory. If it has that, run `primacy apply`.
      when: postgresql__differing | length > 0 and postgresql__is_kept
