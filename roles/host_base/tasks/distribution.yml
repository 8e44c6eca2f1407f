---
- name: Gather the distribution's name
  ansible.builtin.setup:
    gather_subset: [min]
  when: ansible_facts.distribution is not defined

- name: Check that the host runs Debian
  ansible.builtin.assert:
    that: ansible_facts.distribution == 'Debian'
    quiet: true
    fail_msg: >-
      DistributionUnsupported: {{ inventory_hostname }} runs {{ ansible_facts.distribution }}
      {{ ansible_facts.distribution_version | default('') }}; expected Debian. Nothing was installed on it. HINT: name a Debian image in
      primacy_image_id or provision_image_name, terminate the instance, and run site.yml again.
  when: ansible_facts.distribution is defined # a play may ignore that the host is unreachable
