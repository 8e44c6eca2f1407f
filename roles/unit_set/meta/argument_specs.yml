---
argument_specs:
  main:
    short_description: A service and its trigger
    options:
      unit_set_name: {type: str, required: true, description: "The units' name, without a suffix."}
      unit_set_is_on: {type: bool, description: "False stops and removes the units."}
      unit_set_trigger: {type: str, choices: [timer, path], description: "The type of the unit that starts the service."}
      unit_set_service_text: {type: str, description: "The service. By default, the calling role's file of that name."}
      unit_set_trigger_text: {type: str, description: "The trigger. By default, the calling role's file of that name."}
      unit_set_files: {type: list, elements: dict, description: "Entries for `file_set`, applied first, also when the units are off."}
      unit_set_leftovers: {type: list, elements: path, description: "Directories to delete with the units."}
