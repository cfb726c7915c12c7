leat_room(server)
add_executable(leatd main.c)
target_link_libraries(leatd PRIVATE leat_server)
set_target_properties(leatd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

if(TARGET server_in_sync_test)
  target_link_options(server_in_sync_test PRIVATE
    -Wl,--wrap=cluster_ops,--wrap=cluster_listen
    -Wl,--wrap=cluster_verdict_is_unfenced,--wrap=cluster_alter)
endif()
