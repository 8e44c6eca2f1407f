---
# pip runs on only one node per platform. The controller caches the result next to the wheel and copies it to the other nodes, also in
# later runs.
- name: Write the pinned dependency versions
  primacy.primacy.file_set:
    entries:
      - {path: "{{ failover_agent__release_dir }}", state: directory}
      - path: "{{ failover_agent__release_dir }}/constraints.txt"
        content: "{{ lookup('ansible.builtin.file', failover_agent__wheel.constraints) }}\n"

- name: Install the release with pip on the first node of its platform
  ansible.builtin.include_tasks: first.yml
  when: failover_agent__packed is not file and inventory_hostname == failover_agent__first

# The first node already has the archive, so nothing is sent to it.
- name: Copy the packed release to the node
  ansible.builtin.copy:
    src: "{{ failover_agent__packed }}"
    dest: "{{ failover_agent__release_dir }}/packed.tar.gz"
    mode: "0644"

- name: Unpack the release
  ansible.builtin.command:
    argv: [sh, -c, "{{ failover_agent__installer }}", install_release.sh, "{{ failover_agent__release_dir }}", packed.tar.gz]
    creates: "{{ failover_agent__release_dir }}/.complete"
