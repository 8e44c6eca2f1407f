---
argument_specs:
  main:
    short_description: Adoption of an existing server
    options: &options
      adopt_host: {type: str, description: "The host whose data the cluster starts from. Empty: none."}
      adopt_data_dir: {type: raw, description: "`true`: the data is in `postgresql_data_dir`. Otherwise its path on that host."}
      adopt_stop: {type: bool, description: "Allow the existing server to be stopped through its systemd unit."}
      adopt_version: {type: int, description: "PostgreSQL's major version."}
      adopt_place: {type: path, description: "Final location of the data directory."}
      adopt_secrets_dir: {type: path, description: "The secrets directory on the controller."}
      adopt_data_mount: {type: path, description: "Mount point of the data volume."}
      adopt_writable_paths: {type: list, elements: path, description: "Other directories that may contain tablespaces."}
      adopt_extension_packages: {type: list, elements: str, description: "Extension packages that are installed on every node."}
  place:
    short_description: Relocation of the adopted data
    options: *options
