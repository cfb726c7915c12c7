# Schema registry tests: Confluent's clients, and the topic that other registries write and read.
if(NOT TARGET leatd)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_schemas SCRIPT registry.py LABEL talk TIMEOUT 240)
leat_talk(NAME talk_schemas_decoding SCRIPT decoding.py LABEL talk TIMEOUT 120)
leat_talk(NAME talk_schemas_damage SCRIPT damage.py LABEL talk TIMEOUT 120)
