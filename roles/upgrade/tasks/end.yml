---
# The comparison can take hours, so all other work precedes it. Only the plan is removed later: with it, the next run compares again.
- name: Verify the standbys' data
  ansible.builtin.include_tasks: verify_data.yml
  when: upgrade__plan.finishes and inventory_hostname in upgrade__serving and upgrade__is_primary and not upgrade__follows

- name: Read what became of the roles and subscriptions
  ansible.builtin.command: "{{ upgrade__node_program }} carry-over findings"
  register: upgrade__findings
  changed_when: false
  failed_when: false
  when: upgrade__plan.finishes and upgrade__plan.step == 'go_back' and inventory_hostname == upgrade__plan.held

- name: Remove what is no longer needed
  ansible.builtin.import_tasks: clean_up.yml

- name: Report the result
  ansible.builtin.debug:
    msg: "{{ upgrade__lines | flatten | select }}"
  run_once: true
  when: not upgrade__request.check_only and not upgrade__follows
  vars:
    upgrade__outcome: "{{ hostvars[upgrade__plan.primary].upgrade__ordered.answer | default({}) }}"
    upgrade__is_held: "{{ upgrade__plan.held and upgrade__plan.step not in ['join', 'go_back'] }}"
    upgrade__slots: >-
      {{ ansible_play_hosts | map('extract', hostvars, ['upgrade__dropped', 'result']) | flatten | unique | sort
      if upgrade__plan.step == 'go_back' else [] }}
    upgrade__found: "{{ hostvars[upgrade__plan.held].upgrade__findings }}"
    upgrade__not_carried: >-
      Roles and passwords are those of the time of the upgrade, so replaced passwords work again: run `primacy apply` now. If this
      cluster has subscriptions, they lack what they applied since. Create them again, and copy the data.
    upgrade__lines:
      - "The cluster runs PostgreSQL {{ upgrade__version }}."
      - "{{ 'Writes stopped for %.1f s.' % upgrade__outcome.downtime_s if upgrade__outcome.downtime_s | default(none) else '' }}"
      - >-
        {{ upgrade__plan.held ~ ' is stopped with the old data, and other playbooks refuse to run until `primacy upgrade` decides: --join '
        ~ upgrade__plan.held ~ ' clones it; the old postgresql_version with --go-back ' ~ primacy_cluster
        ~ ' returns to it and loses every write since the upgrade.' if upgrade__is_held else '' }}
      - >-
        {{ 'The upgraded data is kept on the other nodes in directories named *.abandoned-upgrade-TIME, and its tablespaces in'
        ~ ' primacy-kept-upgrade-TIME; delete them when you no longer need it.' if upgrade__plan.step == 'go_back' else '' }}
      - >-
        {{ 'These logical slots are gone: ' ~ upgrade__slots | join(', ') ~ '. Set up their consumers again, with a new copy of the data.'
        if upgrade__slots else '' }}
      - >-
        {{ '' if upgrade__plan.step != 'go_back' or not upgrade__plan.finishes
        else (upgrade__found.stdout | from_json).findings if upgrade__found.rc == 0 else upgrade__not_carried }}
      - >-
        {{ 'Privileges are those of the time of the upgrade: run `primacy apply`, and repeat later GRANTs and REVOKEs.'
        if upgrade__plan.step == 'go_back' else '' }}
      - >-
        {{ 'The old data directories keep the space of tables that you drop or rewrite. To delete them and the old packages, run'
        ~ ' `primacy upgrade --remove-old --yes`.'
        if upgrade__plan.step in ['upgrade', 'finish', 'join'] and not upgrade__is_held and not upgrade_remove_old | bool else '' }}

- name: Report what a real run would do
  ansible.builtin.debug:
    msg: >-
      Nothing is refused so far; the step that is due is '{{ upgrade__plan.step }}'. The other checks need the new version, which -e
      upgrade_check_only=true installs without --check.
  run_once: true
  when: ansible_check_mode
