leat_room(base)
if(TARGET base_torture_test)
  target_link_options(base_torture_test PRIVATE
    -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=aligned_alloc,--wrap=mmap)
endif()
