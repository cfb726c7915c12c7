# A cluster of real nodes in one process, on a simulated kernel and under a simulated controller.
add_executable(sim_cluster_model_test cluster_model_test.c)
target_compile_options(sim_cluster_model_test PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}/test")
target_link_libraries(sim_cluster_model_test PRIVATE leat_server cmocka)
add_test(NAME sim_cluster_model_test COMMAND sim_cluster_model_test)
set_tests_properties(sim_cluster_model_test PROPERTIES TIMEOUT 300 LABELS unit)
if(NOT LEAT_SANITIZE STREQUAL "thread")
  add_test(NAME sim_cluster_model_test_encrypted COMMAND sim_cluster_model_test)
  set_tests_properties(sim_cluster_model_test_encrypted PROPERTIES
    TIMEOUT 300 LABELS "unit;encrypted" ENVIRONMENT LEAT_TEST_ENCRYPTED=1)
endif()

# The same cluster with a stream's side log.
add_executable(sim_side_log_test side_log_test.c)
target_compile_options(sim_side_log_test PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}/test")
target_link_libraries(sim_side_log_test PRIVATE leat_server cmocka)
add_test(NAME sim_side_log_test COMMAND sim_side_log_test)
set_tests_properties(sim_side_log_test PROPERTIES TIMEOUT 300 LABELS unit)
if(NOT LEAT_SANITIZE STREQUAL "thread")
  add_test(NAME sim_side_log_test_encrypted COMMAND sim_side_log_test)
  set_tests_properties(sim_side_log_test_encrypted PROPERTIES
    TIMEOUT 300 LABELS "unit;encrypted" ENVIRONMENT LEAT_TEST_ENCRYPTED=1)
endif()

add_executable(sim_jetstream_model_test jetstream_model_test.c)
target_compile_options(sim_jetstream_model_test PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}/test")
target_link_libraries(sim_jetstream_model_test PRIVATE leat_server cmocka)
if(NOT LEAT_SANITIZE STREQUAL "thread")
  add_test(NAME sim_jetstream_model_test COMMAND sim_jetstream_model_test)
  set_tests_properties(sim_jetstream_model_test PROPERTIES TIMEOUT 300 LABELS unit)
endif()

# Five nodes that repair and balance their cluster.
add_executable(sim_repair_model_test repair_model_test.c)
target_compile_options(sim_repair_model_test PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}/test")
target_link_libraries(sim_repair_model_test PRIVATE leat_server cmocka)
add_test(NAME sim_repair_model_test COMMAND sim_repair_model_test)
set_tests_properties(sim_repair_model_test PROPERTIES TIMEOUT 300 LABELS unit)
