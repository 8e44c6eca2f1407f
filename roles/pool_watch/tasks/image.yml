---
# Takes pgpool_image_dir, the build context of the container image.
- name: Write the pool watch and its unit
  primacy.primacy.file_set:
    root: "{{ pgpool_image_dir }}/root"
    entries: "{{ pool_watch__files + pool_watch__units }}"
