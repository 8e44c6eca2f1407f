---
# The module stops the machine, changes its type and starts it. Unless it waits, it takes a machine that is still pending
# for one that does not start.
- name: Change the type
  delegate_to: localhost
  become: false
  block:
    - name: Stop the machine, change its type, start it
      amazon.aws.ec2_instance:
        region: "{{ scaling_region }}"
        instance_ids: ["{{ primacy_instance.id }}"]
        instance_type: "{{ scaling_instance_types[primacy_role] }}"
        state: running
        wait: true
  rescue:
    # EC2 may have no machine of the new type left in this zone: it says so only at the start.
    - name: Start it with the type that it had
      amazon.aws.ec2_instance:
        region: "{{ scaling_region }}"
        instance_ids: ["{{ primacy_instance.id }}"]
        instance_type: "{{ ec2_instance_type }}"
        state: running
        wait: true

    - name: Say that the type is not to be had
      ansible.builtin.fail:
        msg: >-
          InstanceTypeRefused: {{ inventory_hostname }} cannot become {{ scaling_instance_types[primacy_role] }}:
          {{ ansible_failed_result.msg | default('') }} It was started again as {{ ec2_instance_type }}; no further machine was
          changed. HINT: choose another type in primacy_instance_types, or try again later.

- name: Forget the connection to the machine that was stopped
  ansible.builtin.meta: reset_connection

- name: Wait until the host answers
  ansible.builtin.wait_for_connection:
    timeout: 600
    sleep: 1
