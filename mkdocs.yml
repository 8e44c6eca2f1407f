---
# The manual as a site: `zensical build`, or `zensical serve`.
site_name: Primacy
site_description: Self-managed high availability for PostgreSQL on EC2
site_dir: build/site
theme:
  font: false # no request to Google
  features: [content.code.copy, navigation.footer, navigation.top, search.highlight, toc.follow]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
extra_css: [site.css]
markdown_extensions:
  - toc: {permalink: true}
  - pymdownx.highlight
  - pymdownx.superfences: {custom_fences: [{name: mermaid, class: mermaid}]}
nav:
  - index.md
  - Getting started:
      - getting-started/lab-quickstart.md
      - getting-started/tutorial.md
      - getting-started/install.md
      - getting-started/first-aws-cluster.md
      - getting-started/from-patroni-or-rds.md
  - When something is broken:
      - how-to/runbook.md
      - how-to/backup-and-pitr.md
      - how-to/extract.md
      - how-to/corruption.md
      - how-to/indexes.md
      - how-to/replace.md
      - how-to/lost-zone.md
  - Connect applications:
      - how-to/connect.md
      - how-to/pooling.md
      - how-to/read-scaling.md
      - how-to/iam-logins.md
      - how-to/directory-logins.md
  - Daily work:
      - how-to/operate.md
      - how-to/settings-and-secrets.md
      - how-to/databases.md
      - how-to/monitoring.md
      - how-to/staging.md
      - how-to/s3-import-export.md
  - Grow and stay current:
      - how-to/maintenance.md
      - how-to/sizing.md
      - how-to/instance-store.md
      - how-to/update.md
      - how-to/maintenance-window.md
      - how-to/upgrade-postgresql.md
  - Prepare for the worst:
      - how-to/protect-backups.md
      - how-to/second-region.md
      - how-to/drills.md
  - Meet your organization's rules:
      - how-to/rotation.md
      - how-to/audit.md
      - how-to/networking.md
      - how-to/governed-accounts.md
  - Work with what you have:
      - how-to/migrate.md
      - how-to/adopt-and-remove.md
      - how-to/pacemaker.md
      - how-to/pgpool-for-rds.md
  - Concepts:
      - concepts/architecture.md
      - concepts/guarantees-and-limits.md
      - concepts/failover.md
      - concepts/endpoints.md
      - concepts/durability.md
      - concepts/dynamodb-outage.md
      - concepts/fencing.md
      - concepts/generations.md
      - concepts/regions.md
      - concepts/backups.md
      - concepts/index-checks.md
      - concepts/logical-replication.md
      - concepts/controller.md
  - Reference:
      - reference/commands.md
      - reference/node-commands.md
      - reference/playbooks.md
      - reference/settings.md
      - reference/sizing.md
      - reference/compatibility.md
      - reference/poolers.md
      - reference/errors.md
      - reference/agent-states.md
      - reference/alerts.md
      - reference/metrics.md
      - reference/cloudwatch.md
      - reference/iam-ports-costs.md
      - reference/ownership.md
      - reference/benchmarks.md
      - reference/lab-commands.md
      - reference/simulated-aws.md
      - reference/safety-rule-index.md
  - Development:
      - development/code-map.md
      - development/testing.md
      - development/new-major-version.md
      - development/fault-tests.md
      - development/receipts.md
      - development/simulation.md
      - development/safety-rules.md
