leat_room(schemas LIBS crypto m)
if(TARGET schemas_rules_test)
  target_compile_definitions(schemas_rules_test
                             PRIVATE CASES="${CMAKE_CURRENT_SOURCE_DIR}/cases.jsonl")
endif()
