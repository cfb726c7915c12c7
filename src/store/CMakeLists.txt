leat_room(store)
if(TARGET store_torture_test)
  target_link_options(store_torture_test PRIVATE
    -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=strdup)
endif()
