# The command leat needs librdkafka and libedit; leatd and its build do not.
pkg_check_modules(LEAT_RDKAFKA QUIET rdkafka>=2.0)
pkg_check_modules(LEAT_EDIT QUIET IMPORTED_TARGET GLOBAL libedit)
if(NOT LEAT_RDKAFKA_FOUND OR NOT LEAT_EDIT_FOUND)
  message(STATUS "librdkafka or libedit is not installed: the command leat is not built")
  return()
endif()
# librdkafka locks with C11's mutexes, which ThreadSanitizer does not see; leat has one thread.
if(LEAT_SANITIZE STREQUAL "thread")
  return()
endif()
leat_room(cli LIBS PkgConfig::LEAT_EDIT)
