# MQTT.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_mqtt_protocol SCRIPT protocol.py LABEL talk TIMEOUT 240)
leat_talk(NAME talk_mqtt_storage SCRIPT storage.py LABEL talk TIMEOUT 240)
leat_talk(NAME talk_mqtt_guards SCRIPT guards.py LABEL talk TIMEOUT 240)
leat_talk(NAME talk_mqtt_sessions SCRIPT sessions.py LABEL talk TIMEOUT 240)
leat_talk(NAME crash_mqtt_contexts SCRIPT contexts.py LABEL crash TIMEOUT 240)
leat_talk(NAME crash_mqtt_faults SCRIPT faults.py LABEL crash TIMEOUT 300)
