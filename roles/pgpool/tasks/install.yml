---
- name: Mask the distribution's unit
  file_set:
    entries:
      - {path: /etc/systemd/system/pgpool2.service, link: /dev/null}

- name: Install pgpool-II
  ansible.builtin.apt:
    name: "{{ pgpool__packages }}"
    install_recommends: false
  when: pgpool__packages is not subset(primacy__found_packages)
  vars:
    pgpool__packages: [pgpool2, nftables]

- name: Create the pgpool user
  ansible.builtin.user:
    name: pgpool
    system: true
    home: /nonexistent
    create_home: false
    shell: /usr/sbin/nologin
  when: "'pgpool' not in primacy__found_users"
