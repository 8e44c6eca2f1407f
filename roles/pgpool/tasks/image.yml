---
# Writes the build context into pgpool_image_dir: the same files as on a host, except the certificate and key.
- name: Require a choice of the roles whose reads are split
  ansible.builtin.include_tasks: unasked.yml
  when: pgpool__may_stop_splitting
  vars:
    pgpool__root: "{{ pgpool_image_dir | expanduser }}/root"

- name: Say whose reads are split
  ansible.builtin.import_tasks: report_readers.yml

- name: Write the Dockerfile
  primacy.primacy.file_set:
    root: "{{ pgpool_image_dir }}"
    entries:
      - path: /Dockerfile
        content: "{{ lookup('primacy.primacy.template', 'Dockerfile.j2') }}"

- name: Write pgpool's files for the image
  primacy.primacy.file_set:
    root: "{{ pgpool_image_dir }}/root"
    entries: "{{ pgpool__files + pgpool__image_files }}"

- name: Write the pool watch's files for the image
  ansible.builtin.import_tasks: watch.yml
  vars: {pgpool__watch_tasks: image}
