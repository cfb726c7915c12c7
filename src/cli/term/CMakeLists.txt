# The command leat, where librdkafka is there; leatd and its build do not need it.
pkg_check_modules(LEAT_RDKAFKA QUIET rdkafka>=2.0)
if(NOT LEAT_RDKAFKA_FOUND)
  message(STATUS "librdkafka is not there: the command leat is left out")
  return()
endif()
# librdkafka locks with C11's mutexes, which ThreadSanitizer does not see; leat has one thread.
if(LEAT_SANITIZE STREQUAL "thread")
  return()
endif()
leat_room(cli)
