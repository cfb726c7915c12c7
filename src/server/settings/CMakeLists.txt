leat_room(server)
if(TARGET server_sample_test)
  target_compile_definitions(server_sample_test PRIVATE SAMPLE="${CMAKE_SOURCE_DIR}/etc/leat.conf")
endif()
