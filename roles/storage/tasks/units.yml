---
- name: Install or remove the settings and units of storage autoscaling
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-storage
    unit_set_is_on: "{{ storage__is_on }}"
    unit_set_service_text: "{{ lookup('primacy.primacy.template', 'failover-storage.service.j2') }}"
    unit_set_trigger_text: "{{ lookup('primacy.primacy.template', 'failover-storage.timer.j2') }}"
    unit_set_files: "{{ storage__files + (storage__at_boot if storage__is_on else []) }}"

# Without autoscaling, the step before has disabled it.
- name: Enable growth at boot, for a file system that cannot grow while it is mounted
  primacy.primacy.file_set:
    entries: "{{ storage__at_boot }}"
  when: storage__did_not_grow and not storage__is_on
