---
# Runs on the primary. A pair that an operator has detached stays so; only a new, empty partner is attached again.
- name: Read the pair's state
  ansible.builtin.command: failoverctl status --json
  register: partner__read
  changed_when: false

- name: Restore the witness's item if it is missing
  ansible.builtin.command: failoverctl region attach --json
  register: partner__again
  changed_when: partner__again.rc == 0 and (partner__again.stdout | from_json).changed
  failed_when: false # a writer does not depend on its partner
  when: partner__status.partner.state == 'writer' and partner__status.partner.partner_state != ''

- name: Attach the partner
  when:
    - partner__status.partner.reachable
    - partner__status.partner.state in ['unattached', 'detached', 'writer']
    - partner__status.partner.state == 'unattached' or partner__status.partner.partner_state == '' # it has no lease
  block:
    - name: Make the partner this cluster's standby cluster
      ansible.builtin.command: failoverctl region attach --json
      register: partner__attached
      changed_when: partner__attached.rc == 0 and (partner__attached.stdout | from_json).changed
      until: partner__attached.rc == 0
      retries: 10
      delay: 2

    # A large database takes longer. The partner's site.yml waits for as long as its copy makes progress.
    - name: Wait up to two minutes for the partner to stream
      ansible.builtin.command: failoverctl status --json
      register: partner__copy
      changed_when: false
      until: >-
        partner__copy.attempts | default(0) >= 60
        or partner__copy.rc == 0 and (partner__copy.stdout | from_json).partner.streaming is true
      retries: 60
      delay: 2
