---
# The playbook tests an actual connection later, once the cluster is up.
- name: Inspect the client programs and services
  ansible.builtin.command:
    argv:
      - python3
      - -c
      - |
        import pathlib, psycopg, subprocess
        print(subprocess.check_output(["pgbench", "--version"], text=True).split()[2])
        print(subprocess.check_output(["psql", "--version"], text=True).split()[2])
        names = pathlib.Path("/etc/postgresql-common/pg_service.conf").read_text()
        print(" ".join(line.strip("[]") for line in names.splitlines() if line.startswith("[")))
        print(oct(pathlib.Path("/etc/primacy/app.pgpass").stat().st_mode & 0o777))
        try:
            psycopg.connect("service=no-such-service")
        except psycopg.OperationalError as refused:
            print(refused)
  register: app_host__live
  changed_when: false
  failed_when: false

- name: Verify that the client programs and services are installed
  ansible.builtin.assert:
    that:
      - app_host__live.rc == 0
      - app_host__live.stdout_lines[2].split() == app_host_endpoints | map(attribute='name')
      - app_host__live.stdout_lines[3] == '0o600'
      - "'definition of service' in app_host__live.stdout_lines[4]"
    quiet: true
    fail_msg: >-
      ClientsNotAsAsked: {{ inventory_hostname }} reports {{ app_host__live.stdout_lines | default([]) }}
      {{ app_host__live.stderr | default('') }}. HINT: expected pgbench, psql, the services
      {{ app_host_endpoints | map(attribute='name') | join(', ') }} and a password file with mode 0600.
