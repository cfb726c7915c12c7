leat_room(cluster)

# The samples were recorded from a Kafka 4.3.0 controller: its log and its snapshot.
if(TARGET cluster_image_loader_test)
  target_compile_definitions(cluster_image_loader_test PRIVATE SAMPLES="${CMAKE_SOURCE_DIR}/test/cluster")
endif()
