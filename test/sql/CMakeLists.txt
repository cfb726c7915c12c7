# A library that makes the system's SQLite report another version.
if(NOT LEAT_SANITIZE) # a sanitizer's library must be loaded first
  add_library(talk_sqlite_version MODULE sqlite_version.c)
  # The two-mode run finds a file by the name of its target.
  set_target_properties(talk_sqlite_version PROPERTIES PREFIX "" SUFFIX "")
endif()
