---
# Changes nothing. Each failure names the error, the actual and the expected value, and a remedy.
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Check the inventory as a whole
  ansible.builtin.import_tasks: inventory.yml

- name: Check what AWS would refuse
  ansible.builtin.import_tasks: aws.yml
