# Producing and following records over HTTP.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_scripts SCRIPT routes.py LABEL talk TIMEOUT 240 ENV LEAT=$<TARGET_FILE:leat>)
