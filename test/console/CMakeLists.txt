# Browser tests of the web console.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)
leat_talk(NAME browser_console SCRIPT console.py LABEL browser TIMEOUT 480
  ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME browser_manage SCRIPT manage.py LABEL browser TIMEOUT 480)
leat_talk(NAME browser_topology SCRIPT topology.py LABEL browser TIMEOUT 480
  ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_console_access SCRIPT access.py LABEL talk TIMEOUT 240)
