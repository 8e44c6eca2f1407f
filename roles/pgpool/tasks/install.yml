---
- name: Mask the distribution's unit
  file_set:
    entries:
      - {path: /etc/systemd/system/pgpool2.service, link: /dev/null}

- name: Install pgpool-II
  ansible.builtin.apt:
    name: [pgpool2, nftables]
    install_recommends: false

- name: Create the pgpool user
  ansible.builtin.user:
    name: pgpool
    system: true
    home: /nonexistent
    create_home: false
    shell: /usr/sbin/nologin
