---
# A previous pooler would keep the port from its replacement. Its packages stay installed.
- name: Stop poolers that are no longer configured on this host
  primacy.primacy.host_program:
    name: retire_poolers
    arguments:
      stays: "{{ pool_watch__stays }}"
      dry: "{{ ansible_check_mode }}"
  check_mode: false
  when: not primacy__found_paths or pool_watch__others | intersect(primacy__found_paths) | length > 0
  vars:
    plan__effect: pooler
    pool_watch__stays: "{{ primacy_pooler if inventory_hostname in primacy_pool_hosts else 'none' }}"
    pool_watch__others: >-
      {{ ['pgpool', 'pgbouncer'] | difference([pool_watch__stays])
      | map('regex_replace', '.+', '/etc/systemd/system/primacy-\g<0>.service') }}
