# The compose files, without Java. `./dev deploy-test` runs the other scripts of this directory.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_compose SCRIPT compose.py LABEL talk TIMEOUT 400)
