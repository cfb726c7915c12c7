# SQL over HTTP against a real server.
if(NOT TARGET leatd)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME talk_sql SCRIPT queries.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_sql_same SCRIPT same.py LABEL talk TIMEOUT 120)
leat_talk(NAME talk_sql_beside SCRIPT beside.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_sql_values SCRIPT values.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_sql_cancel SCRIPT cancel.py LABEL talk TIMEOUT 180)
leat_talk(NAME talk_sql_windows SCRIPT windows.py LABEL talk TIMEOUT 120)
leat_talk(NAME talk_sql_lookups SCRIPT lookups.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_sql_dialect SCRIPT dialect.py LABEL talk TIMEOUT 120)
leat_talk(NAME talk_sql_functions SCRIPT functions.py LABEL talk TIMEOUT 120)
leat_talk(NAME talk_sql_binder SCRIPT binder.py LABEL talk TIMEOUT 120)
leat_talk(NAME talk_sql_continuous SCRIPT continuous.py LABEL talk TIMEOUT 400)
leat_talk(NAME talk_sql_nexmark SCRIPT nexmark.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_sql_generated SCRIPT generated.py LABEL talk TIMEOUT 400)
leat_talk(NAME talk_sql_forms SCRIPT forms.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_sql_origins SCRIPT origins.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_sql_large SCRIPT large.py LABEL talk TIMEOUT 400)
leat_talk(NAME talk_sql_timed SCRIPT timed.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_sql_pipelines SCRIPT pipelines.py LABEL talk TIMEOUT 400)
leat_talk(NAME talk_sql_changing SCRIPT changing.py LABEL talk TIMEOUT 300)
leat_talk(NAME talk_sql_replacing SCRIPT replacing.py LABEL talk TIMEOUT 400)
leat_talk(NAME talk_sql_postgres SCRIPT postgres.py LABEL talk TIMEOUT 300)
if(TARGET leat)
  leat_talk(NAME talk_sql_postgres_rights SCRIPT postgres_rights.py LABEL talk TIMEOUT 300
    ENV LEAT=$<TARGET_FILE:leat>)
  leat_talk(NAME talk_sql_subscribe SCRIPT subscribe.py LABEL talk TIMEOUT 300
    ENV LEAT=$<TARGET_FILE:leat>)
  leat_talk(NAME talk_sql_typed SCRIPT typed.py LABEL talk TIMEOUT 300
    ENV LEAT=$<TARGET_FILE:leat>)
  leat_talk(NAME talk_sql_encoded SCRIPT encoded.py LABEL talk TIMEOUT 300
    ENV LEAT=$<TARGET_FILE:leat>)
  leat_talk(NAME talk_sql_monitoring SCRIPT monitoring.py LABEL talk TIMEOUT 300
    ENV LEAT=$<TARGET_FILE:leat>)
endif()
