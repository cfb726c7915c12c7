# The command leat against a real server.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_cli_tls SCRIPT tls.py LABEL talk TIMEOUT 240 ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli SCRIPT cli.py LABEL talk TIMEOUT 300 ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_slow_link SCRIPT slow_link.py LABEL talk TIMEOUT 300
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_addresses SCRIPT addresses.py LABEL talk TIMEOUT 120
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_backup SCRIPT backup.py LABEL talk TIMEOUT 300
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_groups SCRIPT groups.py LABEL talk TIMEOUT 300
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_consumer SCRIPT consumer.py LABEL talk TIMEOUT 240
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_generate SCRIPT generate.py LABEL talk TIMEOUT 240
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_transactions SCRIPT transactions.py LABEL talk TIMEOUT 300
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_damage SCRIPT damage.py LABEL talk TIMEOUT 180
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_sql SCRIPT sql.py LABEL talk TIMEOUT 120 ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_inputs SCRIPT inputs.py LABEL talk TIMEOUT 180
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_profiles SCRIPT profiles.py LABEL talk TIMEOUT 180
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_schemas SCRIPT schemas.py LABEL talk TIMEOUT 180
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_queries SCRIPT queries.py LABEL talk TIMEOUT 180
          ENV LEAT=$<TARGET_FILE:leat>)
leat_talk(NAME talk_cli_masks SCRIPT masks.py LABEL talk TIMEOUT 240 ENV LEAT=$<TARGET_FILE:leat>)
