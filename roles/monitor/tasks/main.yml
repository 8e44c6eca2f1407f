---
# Installs:
#   /etc/failover-monitor               settings, certificate and key
#   failover-monitor.service            runs from the agent's release; its data is in /var/lib/failover-monitor
#   failover-schedule.timer, .service   start a scheduled switchover
#   failover-verify.timer, .service     compare files and sizes after a rewind
#   failover-checksums.path, .service   mark the node after a checksum failure
#   failover-housekeeping.timer, .service   analyze and vacuum after a promotion
#   primacy_verify                      a schema in the database postgres, with a function for checksums
#   primacy_monitor                     a system user and, with pg_monitor, a database role
- name: Create the monitor's user
  ansible.builtin.user:
    name: primacy_monitor
    system: true
    home: /nonexistent
    create_home: false
    shell: /usr/sbin/nologin
  when: "'primacy_monitor' not in primacy__found_users"

- name: Install the monitor's certificate and key, and the targets of events
  file_set:
    entries:
      - {path: "{{ monitor__folder }}", state: directory}
      - {path: "{{ monitor__folder }}/ca.crt", content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/ca.crt') }}\n"}
      - {path: "{{ monitor__folder }}/node.crt", content: "{{ lookup('ansible.builtin.file', monitor__certificate ~ '.crt') }}\n"}
      - path: "{{ monitor__folder }}/node.key"
        private_key: "{{ lookup('ansible.builtin.file', monitor__certificate ~ '.key') }}"
        owner: primacy_monitor
        mode: "0400"
      - {path: "{{ monitor__folder }}/events.json", content: "{{ monitor__events | to_json }}\n", owner: primacy_monitor, mode: "0400"}
  no_log: true
  register: monitor__delivered
  when: not ansible_check_mode or (monitor__certificate ~ '.crt') is file # check mode issues no certificates
  vars: {plan__effect: monitor}

- name: Write the monitor's settings and unit
  file_set:
    entries:
      - {path: "{{ monitor__folder }}", state: directory}
      - path: "{{ monitor__folder }}/monitor.yml"
        content: "{{ monitor__settings }}"
        validate: "{{ omit if ansible_check_mode else monitor__program ~ ' --check --config %s' }}"
      - path: "{{ monitor__folder }}/maintenance-window"
        state: "{{ 'file' if primacy_maintenance_window | primacy.primacy.window_text else 'absent' }}"
        content: "{{ primacy_maintenance_window | primacy.primacy.window_text }}\n"
      - path: "{{ monitor__folder }}/auto-replace"
        state: "{{ 'file' if primacy_auto_replace | bool else 'absent' }}"
        content: "on\n"
      - path: "{{ monitor__folder }}/pooler-port"
        state: "{{ 'file' if primacy_pool_hosts | intersect(groups['db'] | default([])) else 'absent' }}"
        content: "{{ primacy_pool_port | int }}\n"
      - path: /etc/systemd/system/failover-monitor.service
        content: "{{ lookup('ansible.builtin.template', 'failover-monitor.service.j2') }}"

- name: Create the monitor's database role
  ansible.builtin.import_tasks: role.yml

- name: Start the monitor, or restart it if its files have changed
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'start.sh') }}"]
  register: monitor__started
  changed_when: monitor__started.stdout != ''
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false

- name: Install the timer for scheduled switchovers
  ansible.builtin.import_tasks: schedule.yml

- name: Install the timer for the check after a rewind
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-verify

- name: Install the timer for the housekeeping after a promotion
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-housekeeping

- name: Install the service that marks this node after a checksum failure
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-checksums
    unit_set_trigger: path

- name: Let the autoscaler drain this read replica
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-replica-drain
    unit_set_trigger: path
  when: inventory_hostname in primacy_replica_hosts
