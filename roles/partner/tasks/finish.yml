---
# The last step of site.yml, on the controller.
- name: Say what the pair still needs
  when: primacy_partner is truthy
  block:
    - name: Record the secrets that this run has generated
      ansible.builtin.include_tasks: record.yml
      vars:
        partner__is_verified: >-
          {{ partner_is_standby | default(false) and not partner_is_awaited | default(false)
          and not partner_is_cut_off | default(false) }}

    - name: Report data volumes that are smaller than the writer's
      ansible.builtin.debug:
        msg: "NextStep: {{ partner_found.small_volumes }}"
      when: partner_found.small_volumes != ''

    - name: Report the next step
      ansible.builtin.debug:
        msg: "{{ partner__next }}"
      when: partner__next != ''
      vars:
        partner__attached: >-
          {{ groups['db'] | default([]) | map('extract', hostvars) | selectattr('partner__copy.stdout', 'defined')
          | map(attribute='partner__copy.stdout') | list }}
        partner__next: >-
          {{ primacy_partner.cluster | primacy.primacy.partner_next_step(partner__state, partner_found, partner__attached,
          is_awaited=partner_is_awaited | default(false), has_nodes=primacy_pair is truthy,
          is_unattached=partner_is_unattached | default(false)) }}

# The former writer keeps the authority, which its clients trust.
- name: Report the shared certificate authority
  ansible.builtin.debug:
    msg: >-
      NextStep: this cluster and {{ partner_former }} still share a certificate authority and the applications' passwords. For its own,
      run `primacy rotate authority --yes`, and change the applications' password files.
  when:
    - partner_former | default('') != ''
    - partner__nodes | select | selectattr('was_standby', 'defined') | map(attribute='was_standby') | unique | list == [true]
