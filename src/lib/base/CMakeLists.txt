leat_room(base)
if(TARGET base_torture_test)
  target_link_options(base_torture_test PRIVATE
    -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=aligned_alloc,--wrap=mmap)
endif()
if(TARGET base_buf_pages_test)
  target_link_options(base_buf_pages_test PRIVATE
    -Wl,--wrap=getpagesize,--wrap=mmap,--wrap=munmap,--wrap=madvise)
endif()
