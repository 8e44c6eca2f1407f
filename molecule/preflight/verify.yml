---
- name: See every mistake refused by its name
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: Ask for what cannot be
      ansible.builtin.include_tasks: tasks/refused.yml
      loop:
        - {name: PacemakerNeedsFencing, stack: pacemaker}
        - {name: NodeCountOutOfRange, nodes: 0}
        - {name: NodeCountOutOfRange, nodes: 17}
        - {name: BadNetwork, vpc: 10.0.0.1/16}
        - {name: TooFewZones, nodes: 2}
        - {name: SubnetsMissing, subnets: [10.0.1.0/24]}
        - {name: SubnetOutsideVpc, subnets: [10.0.1.0/24, 10.1.1.0/24]}
        - {name: SubnetsOverlap, subnets: [10.0.1.0/24, 10.0.1.128/25]}
        - {name: VirtualIpInsideVpc, vip: 10.0.200.1}
        - {name: VirtualIpNotForwarded, vip: 169.254.7.7}
      loop_control: {loop_var: verify_case, label: "{{ verify_case.name }}"}
