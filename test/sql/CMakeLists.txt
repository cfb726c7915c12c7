# A library that makes the system's SQLite report another version.
if(NOT LEAT_SANITIZE) # a sanitizer's library must be loaded first
  add_library(talk_sqlite_version MODULE sqlite_version.c)
endif()
