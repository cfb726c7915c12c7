# The system call filter of etc/leat.service, under which test/lib/leatd.py starts every server.
# Sanitizers need system calls that the service does not have.
if(NOT TARGET leatd OR LEAT_SANITIZE)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

set(unit ${CMAKE_SOURCE_DIR}/etc/leat.service)
add_custom_command(
  OUTPUT leat.bpf
  COMMAND ${LEAT_TALK_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/unit_filter.py ${unit} leat.bpf
  DEPENDS unit_filter.py ${unit} VERBATIM)
add_executable(confine confine.c leat.bpf)

leat_talk(NAME talk_confined SCRIPT confined.py LABEL talk TIMEOUT 60)
