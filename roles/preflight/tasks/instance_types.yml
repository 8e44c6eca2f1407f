---
# Provisioning never changes the type of an existing instance, because EC2 would have to stop it.
- name: Report instances whose type differs from the inventory
  ansible.builtin.debug:
    msg: >-
      InstanceTypesDiffer: {{ preflight_other_types | join(', ') }}. These instances keep their current types. HINT: `primacy resize`
      changes them one at a time, with a switchover before the last node.
  when: preflight_other_types | length > 0
  vars:
    preflight_other_types: >-
      {{ groups['up'] | default([]) | primacy.primacy.differing_instance_types(hostvars, preflight__instance_types) }}

- name: Report an application host that the inventory no longer asks for
  ansible.builtin.debug:
    msg: >-
      primacy_app_host is false, but app1 exists and is still billed. HINT: if nothing of yours runs on it, run aws ec2 terminate-instances
      --region {{ primacy_region }} --instance-ids {{ hostvars['app1'].primacy_instance.id }}
  when: not primacy_app_host | bool and 'app1' in groups['all']
