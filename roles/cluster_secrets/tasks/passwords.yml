---
# The lookup creates each file (0600) on first use and reads it afterwards. Check mode must not create any.
- name: Generate the passwords and the bootstrap token
  ansible.builtin.set_fact:
    cluster_secrets_made: "{{ lookup('ansible.builtin.password', primacy_secrets_dir ~ '/' ~ item,
      length=32, chars=['ascii_letters', 'digits']) | length }}"
  loop: "{{ cluster_secrets_passwords | unique | map('regex_replace', '^', 'passwords/') | list + ['bootstrap-token'] }}"
  when: not ansible_check_mode
  no_log: true
