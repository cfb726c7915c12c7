# The data folder of an Apache Kafka broker becomes one of Leat.
if(NOT TARGET leatd)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_import SCRIPT import.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_import_secured SCRIPT secured.py LABEL talk TIMEOUT 180)
