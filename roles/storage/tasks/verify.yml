---
# The nodes' new IAM permissions may take some seconds to apply.
- name: Verify that EC2 lets the node grow its data volume
  primacy.primacy.host_program:
    name: check_storage
  register: storage__checked
  changed_when: false
  until: storage__checked is succeeded
  retries: 6
  delay: 5
  when: storage__is_on and not ansible_check_mode

- name: Report a file system that did not grow
  ansible.builtin.fail:
    msg: >-
      FilesystemNotGrown: the file system of {{ inventory_hostname }} is smaller than its data volume. HINT:
      {{ storage__grown.msg }}.
  when: storage__did_not_grow
