---
- name: Copy the wheel to the node
  ansible.builtin.copy:
    src: "{{ failover_agent__wheel.wheel }}"
    dest: "{{ failover_agent__release_dir }}/"
    mode: "0644"

- name: Install the wheel
  ansible.builtin.shell:
    cmd: >-
      sh -c "$(cat)" install_release.sh {{ failover_agent__release_dir | quote }}
      {{ failover_agent__wheel.wheel | basename | quote }} {{ failover_agent_pip_args }}
    stdin: "{{ failover_agent__installer }}"
    creates: "{{ failover_agent__release_dir }}/.complete"

# Without become: Ansible would transfer the file through a module, as text. The SSH user can read it.
- name: Fetch the packed release into the controller's cache
  ansible.builtin.fetch:
    src: "{{ failover_agent__release_dir }}/packed.tar.gz"
    dest: "{{ failover_agent__packed }}.{{ primacy_instance.id }}"
    flat: true
  become: false

- name: Give the complete archive its final name
  ansible.builtin.command:
    argv: [mv, "{{ failover_agent__packed }}.{{ primacy_instance.id }}", "{{ failover_agent__packed }}"]
  delegate_to: localhost
  become: false
  changed_when: true
