if(NOT TARGET leat_cli_term)
  return()
endif()
set(steps ${CMAKE_BINARY_DIR}/gen/cli/upgrade_steps.c)
add_custom_command(
  OUTPUT ${steps}
  COMMAND Python3::Interpreter ${CMAKE_SOURCE_DIR}/tools/generate/upgrade_steps.py
          ${CMAKE_SOURCE_DIR}/CHANGELOG.md ${steps}
  DEPENDS ${CMAKE_SOURCE_DIR}/tools/generate/upgrade_steps.py ${CMAKE_SOURCE_DIR}/CHANGELOG.md
  COMMENT "Generating the upgrade steps"
  VERBATIM)
leat_room(cli GENERATED ${steps}
          LIBS leat_state_membership leat_schema_schemas leat_schema_mask leat_store_crypt)
add_executable(leat main.c)
target_link_libraries(leat PRIVATE leat_cli)
set_target_properties(leat PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
