---
- name: Update the package lists
  ansible.builtin.apt:
    update_cache: true
    cache_valid_time: "{{ primacy__apt_lists_s }}"
  changed_when: false
  when: primacy__apt_lists_s > 0

- name: Look up the available pgpool-II version
  ansible.builtin.command:
    argv: [sh, -c, "apt-cache policy pgpool2 | sed -n 's/^ *Candidate: //p'"]
  environment: {LC_ALL: C}
  register: pgpool__candidate
  changed_when: false
  check_mode: false

- name: Check that pgpool-II is available
  ansible.builtin.fail:
    msg: >-
      PoolerMissing: the package sources of {{ inventory_hostname }} offer pgpool-II
      {{ pgpool__candidate.stdout.split('-')[0] or '(none)' }}, expected 4.6 or later. Nothing was installed. HINT: use Debian 13.
  when: not pgpool__is_there and pgpool__required | default(false)

- name: Report that this host gets no pooler
  ansible.builtin.debug:
    msg: >-
      PoolerMissing: {{ inventory_hostname }} runs without a pooler: its package sources offer pgpool-II
      {{ pgpool__candidate.stdout.split('-')[0] or '(none)' }}, expected 4.6 or later. HINT: use Debian 13, or set primacy_pooler to
      pgbouncer or none.
  when: not pgpool__is_there

- name: Install pgpool without starting it
  when: pgpool__is_there
  block:
    - name: Mask the distribution's unit
      primacy.primacy.file_set:
        entries: ["{{ pgpool__mask }}"]

    - name: Install pgpool-II
      ansible.builtin.apt:
        name: "{{ pgpool__packages }}"
        install_recommends: false
        cache_valid_time: "{{ primacy__apt_lists_s }}"
      when: pgpool__packages is not subset(primacy__found_packages)

    - name: Create the pgpool user
      ansible.builtin.user:
        name: pgpool
        system: true
        home: /nonexistent
        create_home: false
        shell: /usr/sbin/nologin
