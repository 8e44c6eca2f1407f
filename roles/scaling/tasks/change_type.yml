---
# The module changes the type and starts the instance, but would not force a stop that hangs. Without `wait`,
# it mistakes a pending instance for a failed start.
- name: Change the instance type, or revert on failure
  delegate_to: localhost
  become: false
  block:
    - name: Stop the instance
      primacy.primacy.controller:
        program: stop_instance
        request: {region: "{{ primacy_region }}", instance_id: "{{ primacy_instance.id }}"}
      when: ec2_instance_type != primacy_instance_types[primacy_role]

    - name: Change the instance's type, and start it
      amazon.aws.ec2_instance:
        region: "{{ primacy_region }}"
        instance_ids: ["{{ primacy_instance.id }}"]
        instance_type: "{{ primacy_instance_types[primacy_role] }}"
        state: running
        wait: true
  rescue:
    # EC2 reports a lack of capacity in this zone only when the instance starts.
    - name: Start the instance with its previous type
      amazon.aws.ec2_instance:
        region: "{{ primacy_region }}"
        instance_ids: ["{{ primacy_instance.id }}"]
        instance_type: "{{ ec2_instance_type }}"
        state: running
        wait: true

    - name: Report that the instance type is unavailable
      ansible.builtin.fail:
        msg: >-
          InstanceTypeRefused: {{ inventory_hostname }} cannot be changed to {{ primacy_instance_types[primacy_role] }}:
          {{ ansible_failed_result.msg | default('') }} It was restarted as {{ ec2_instance_type }}, and no further instance was changed.
          HINT: choose another type in primacy_instance_types, or try again later.

- name: Reset the SSH connection
  ansible.builtin.meta: reset_connection

- name: Wait for SSH
  ansible.builtin.wait_for_connection:
    timeout: 600
    sleep: 1
