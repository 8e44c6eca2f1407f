---
# Runs on a host whose facts were gathered after preflight_asked_at_s, and needs no connection of its own.
- name: Check that the host's clock matches the controller's
  ansible.builtin.assert:
    that: preflight_apart_s | float <= 5
    quiet: true
    fail_msg: >-
      ClocksApart: the clock of {{ inventory_hostname }} is {{ preflight_apart_s | int }} s {{ 'behind' if preflight_here_s | float <
      preflight_asked_at_s | float else 'ahead of' }} this controller's, expected at most 5 s. The controller dates the certificates, and
      AWS rejects requests with a skewed time. Nothing was changed on this host. HINT: compare both with `date -u`. On the host,
      `chronyc sources` shows whether a time server responds, and `chronyc makestep` corrects the clock immediately.
  vars:
    preflight_here_s: "{{ preflight_host_time_s | default(ansible_facts.date_time.epoch) }}"
    preflight_apart_s: >-
      {{ [preflight_asked_at_s | float - preflight_here_s | float - 1,
      preflight_here_s | float - now().timestamp(), 0] | max }}
