# Browser tests of the web console.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)
leat_talk(NAME browser_console SCRIPT console.py LABEL browser TIMEOUT 480
  ENV LEAT=$<TARGET_FILE:leat>)
