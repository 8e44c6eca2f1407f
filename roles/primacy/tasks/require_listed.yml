---
# A released aws_ec2.yml has its own name and region. If only that file was edited, the inventory has no hosts to compare, while its
# variables and secrets still mean the cluster that it was copied from. primacy__nodes lists that cluster's nodes in EC2.
- name: Refuse an inventory that lacks its cluster's nodes
  ansible.builtin.assert:
    that: primacy__nodes | length == 0
    quiet: true
    fail_msg: >-
      NodesNotListed: the cluster '{{ primacy_cluster }}' in {{ primacy_region }} has the nodes {{ primacy__nodes | sort | join(', ') }},
      but the inventory finds none. Nothing was changed. HINT: make name and region in aws_ec2.yml equal to primacy_cluster and
      primacy_region. For a new cluster, change primacy_cluster too, and use an empty secrets directory.
  # A single static file is not meant to list them.
  when: ansible_inventory_sources | select('directory') | list + ansible_inventory_sources | select('search', 'aws_ec2') | list != []
