---
# Runs on a node that an abandoned shrink.yml has drained, once its agent has the inventory's settings again.
- name: End the drain of an abandoned shrink
  primacy.primacy.host_program:
    name: service
    arguments: {step: cancel_leave}
  when: not ansible_check_mode

- name: Report that a real run would end the drain
  ansible.builtin.debug:
    msg: "standby: drained by an abandoned shrink: true -> false"
  changed_when: true
  when: ansible_check_mode
