---
# The last step of site.yml, on the controller.
- name: Say what the pair still needs
  when: primacy_partner is truthy
  block:
    - name: Record the secrets that this run has generated
      ansible.builtin.include_tasks: record.yml

    - name: Report data volumes that are smaller than the writer's
      ansible.builtin.debug:
        msg: "NextStep: {{ partner_found.small_volumes }}"
      when: partner_found.small_volumes != ''

    - name: Report the next step
      ansible.builtin.debug:
        msg: "NextStep: {{ partner__next | trim }}"
      when: partner__next | trim != ''
      vars:
        partner__attacher: "{{ groups['db'] | map('extract', hostvars) | selectattr('partner__copy.stdout', 'defined') | list }}"
        partner__next: >-
          {% set name = primacy_partner.cluster %}
          {% if partner__state == 'detached' and not partner__attacher %}
          the pair is detached. Remove primacy_partner from both inventories, and run site.yml for each. After
          --partner-is-gone, first wait until `failoverctl status` no longer warns that {{ name }} could accept writes.
          {% elif partner_found.silence %}
          the region of {{ name }} does not answer ({{ partner_found.silence }}), so its nodes stay configured as they were. When it
          answers, run site.yml for {{ name }}, and then this playbook again.
          {% elif partner_is_awaited | default(false) %}
          this cluster is empty until {{ name }} admits it. Run site.yml for {{ name }}, and then this playbook again.
          {% elif not primacy_pair %}
          {{ name }} has no nodes yet. Run site.yml for {{ name }}, and then this playbook again.
          {% elif partner__attacher %}
          {{ name }} is attached, and {{ 'streams' if (partner__attacher[0].partner__copy.stdout | from_json).partner.streaming else
          'copies the database' }}. Run its site.yml once more, which verifies it and completes its monitoring.
          {% elif partner_is_unattached | default(false) %}
          no agent of {{ name }} answers, so it was not attached. Run site.yml for {{ name }}, and then this playbook again.
          {% elif partner_found.is_behind %}
          {{ name }} has yet to apply the changes of this cluster. Run site.yml for {{ name }}.
          {% endif %}

- name: Report the shared certificate authority
  ansible.builtin.debug:
    msg: >-
      NextStep: this cluster and {{ partner_former }} still share a certificate authority and the applications' passwords. In the former
      standby cluster, run `primacy rotate authority --yes`, and change the applications' password files.
  when: partner_former | default('') != ''
