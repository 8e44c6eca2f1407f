---
# Runs once on a node, after the agents have their settings. A new standby cluster needs a moment to notice that it was attached.
- name: Wait until the agents have heard from the partner
  ansible.builtin.command: failoverctl status --json
  register: partner__read
  changed_when: false
  check_mode: false
  failed_when: partner__read.rc != 0
  until: >-
    partner__read.attempts | default(0) >= 20 or partner__read.rc == 0 and (partner__status.partner is none
    or partner__request.silence != '' or hostvars[primacy_controller].partner_found.is_unknown | default(false)
    or partner__status.partner.reachable
    and [partner__status.partner.state, partner__status.partner.partner_state] != ['unattached', 'writer'])
  retries: 20
  delay: 1

# An empty cluster cannot copy the database before its partner is attached, and admits its nodes.
- name: Record the cluster's part in the pair
  ansible.builtin.set_fact:
    partner_is_standby: "{{ partner__pair.state | default('') == 'standby' }}"
    partner_is_unattached: "{{ partner__pair.state | default('') == 'unattached' }}"
    partner_is_cut_off: "{{ partner__pair.state | default('') == 'standby' and (not partner__pair.reachable or partner__refuses) }}"
    partner_is_awaited: >-
      {{ partner__states | intersect(['running', 'streaming', 'not streaming']) | length == 0
      and partner__is_behind
      or 'running' not in partner__states and partner__pair.state | default('') == 'unattached' }}
  delegate_to: localhost
  delegate_facts: true
  vars:
    partner__pair: "{{ partner__status.partner or {} }}"
    partner__states: "{{ partner__status.members | map(attribute='state') | list }}"
    partner__is_behind: "{{ hostvars[primacy_controller].partner_found.is_behind | default(false) }}"
    # The partner's agents answer a new instance, but its pg_hba.conf lacks the address until its own site.yml has run.
    partner__refuses: >-
      {{ partner__is_behind and partner__status.members | selectattr('name', 'eq', partner__status.holder)
      | rejectattr('state', 'eq', 'streaming') | list | length > 0 }}
