# The system call filter of etc/leat.service, under which test/lib/leatd.py starts every server.
# Sanitizers need system calls that the service does not have.
if(LEAT_SANITIZE)
  return()
endif()

set(unit ${CMAKE_SOURCE_DIR}/etc/leat.service)
add_custom_command(
  OUTPUT leat.bpf
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/unit_filter.py ${unit} leat.bpf
  DEPENDS unit_filter.py ${unit} VERBATIM)
add_executable(confine confine.c leat.bpf)
