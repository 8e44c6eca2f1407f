---
# Installs Debian's Prometheus and Alertmanager, both on loopback only:
#   /etc/prometheus/primacy                targets, rules, client certificate and key
#   /etc/prometheus/primacy-alertmanager   routes and the secret URLs
#   prometheus{,-alertmanager}.service.d/60-primacy.conf
# Prometheus keeps its samples in /var/lib/prometheus, up to half of the root volume.

# Before the packages, which start their units at once.
- name: Override the packaged units
  primacy.primacy.file_set:
    entries:
      - {path: /etc/systemd/system/prometheus.service.d, state: directory}
      - path: /etc/systemd/system/prometheus.service.d/60-primacy.conf
        content: "{{ lookup('primacy.primacy.template', 'override.conf.j2', template_vars={'unit': 'prometheus'}) }}"
      - {path: /etc/systemd/system/prometheus-alertmanager.service.d, state: directory}
      - path: /etc/systemd/system/prometheus-alertmanager.service.d/60-primacy.conf
        content: "{{ lookup('primacy.primacy.template', 'override.conf.j2', template_vars={'unit': 'prometheus-alertmanager'}) }}"

- name: Install Prometheus and Alertmanager
  ansible.builtin.apt:
    name: "{{ prometheus__commands | list }}"
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"
  when: prometheus__commands | list is not subset(primacy__found_packages)

- name: Write the targets, the rules, the client certificate and the routes of alerts
  primacy.primacy.file_set:
    entries: >-
      {{ {prometheus__folder: prometheus__files | combine(prometheus__main_file), prometheus__alertmanager_folder: prometheus__routes_file}
      | primacy.primacy.private_entries('prometheus') }}
  no_log: true
  register: prometheus__written
  when: prometheus__has_certificate

- name: Start Prometheus and Alertmanager, and verify them
  ansible.builtin.import_tasks: start.yml
