# A library that makes a server's syncs wait.
if(NOT LEAT_SANITIZE) # a sanitizer's library must be loaded first
  add_library(talk_stalled MODULE stalled.c)
endif()
