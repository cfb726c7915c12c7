leat_room(server)
add_executable(leatd main.c)
target_link_libraries(leatd PRIVATE leat_server)
set_target_properties(leatd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
