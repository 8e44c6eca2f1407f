---
rolling__is_primary: "{{ rolling__status.rc == 0 and (rolling__status.stdout | from_json).holder == inventory_hostname }}"
