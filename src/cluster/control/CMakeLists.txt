leat_room(cluster)

# The samples were recorded from a Kafka 4.3.0 controller: its log and its snapshot.
if(TARGET cluster_observer_test)
  target_compile_definitions(cluster_observer_test PRIVATE SAMPLES="${CMAKE_SOURCE_DIR}/test/cluster")
endif()
if(TARGET cluster_client_test)
  target_link_options(cluster_client_test PRIVATE -Wl,--wrap=cluster_observer_image)
endif()
