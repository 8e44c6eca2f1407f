---
- name: Check the timings as the agent does
  primacy.primacy.controller:
    program: preflight.timings
    request:
      profile: "{{ primacy_profile }}"
      overrides: "{{ preflight__timing_overrides }}"
  register: preflight__timings
  check_mode: false

- name: Refuse timings that could allow two writers
  ansible.builtin.assert:
    that: preflight__timings.result | length == 0
    quiet: true
    fail_msg: >-
      TimingsImpossible: the profile '{{ primacy_profile }}' with failover_agent_timings {{ preflight__timing_overrides }}:
      {{ preflight__timings.result | join('; ') }}. HINT: use the profile without overrides, or adjust the timings until the sum fits.
