---
# amazon.aws modules sleep for seconds while AWS settles; running them in parallel overlaps those waits.
# Takes provision_jobs, the results of a looped task with poll 0, and sets provision_finished, in the same order.
# Check mode cannot start background jobs, so provision_jobs already contains the results.
- name: Wait for the background jobs
  ansible.builtin.async_status:
    jid: "{{ item.ansible_job_id }}"
  loop: "{{ provision_jobs | selectattr('ansible_job_id', 'defined') }}"
  loop_control: {label: "{{ item.item.name | default(item.item) }}"}
  register: provision_waited
  until: provision_waited is finished
  delay: 1
  retries: 600

- name: Record the jobs' results
  ansible.builtin.set_fact:
    provision_finished: "{{ provision_waited.results or provision_jobs }}"
