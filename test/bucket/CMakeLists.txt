# Object storage, against a mock bucket.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_bucket_client SCRIPT client.py LABEL talk TIMEOUT 120)
leat_talk(NAME talk_bucket_tiering SCRIPT tiering.py LABEL talk TIMEOUT 240)
leat_talk(NAME crash_bucket_faults SCRIPT faults.py LABEL crash TIMEOUT 300)
leat_talk(NAME talk_bucket_tables SCRIPT tables.py LABEL talk TIMEOUT 300)
