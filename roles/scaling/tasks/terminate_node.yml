---
# Runs for a node that has left, also for one that is stopped.
- name: Terminate the machine
  amazon.aws.ec2_instance:
    region: "{{ scaling_region }}"
    instance_ids: ["{{ primacy_instance.id }}"]
    state: absent
    wait: true
    wait_timeout: 900
  delegate_to: localhost
  become: false

- name: Name the data volume that stays
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }} is gone, its data volume {{ primacy_data_volume_id | default('', true) }} stays.
      HINT: when nobody needs it, aws ec2 delete-volume --region {{ scaling_region }} --volume-id
      {{ primacy_data_volume_id | default('ID', true) }}.
