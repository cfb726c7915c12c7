# Data folders, settings, options, pages and commands of released states.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_upgrade_release SCRIPT release.py LABEL talk TIMEOUT 300
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_upgrade SCRIPT open.py LABEL talk TIMEOUT 300 ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_upgrade_registry SCRIPT registry.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_upgrade_clustered SCRIPT clustered.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_upgrade_objects SCRIPT objects.py LABEL talk TIMEOUT 300)
