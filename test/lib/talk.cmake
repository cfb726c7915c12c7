# Adds tests that talk to a real server; each is a Python file that prints unittest's last lines.
#   leat_talk(NAME name SCRIPT file LABEL label TIMEOUT seconds [SERIAL] [ENV name=value ...])
# A script that imports lib/measure.py gets a second test, which `./dev measure` runs. With the
# label `measure`, it gets only that one.
set(LEAT_TALK_PYTHON /usr/bin/python3)

# CI runs only these scripts under the sanitizers: they spread work over cores or keep helper
# threads busy. At low load a server does everything on core 0. ./dev asan and tsan run all.
string(JOIN "|" LEAT_TALK_THREADED
  cores fair fence memory million slow accounts quotas backup compact damage sql views rdkafka
  kafka_tls kafka_sasl nats_core nats_model nats_members nats_resolver transactions$ talk_server$
  cluster_address cluster_front cluster_mirrors mqtt_protocol mqtt_storage mqtt_guards
  cluster_leads cluster_copies jetstream_large jetstream_restart jetstream_clients)

# ./dev gives ctest two slots for each CPU. These scripts keep several processes busy, and take two.
string(JOIN "|" LEAT_TALK_HEAVY
  ^talk_cluster ^browser_ ^crash_ ^talk_seams routes garbage group_state _load$ million talk_sql_
  resident upgrade)

set(repeat_list ${CMAKE_SOURCE_DIR}/.ci/repeat-on-timeout)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${repeat_list})
file(STRINGS ${repeat_list} LEAT_TALK_REPEATABLE REGEX "^[a-z]")

function(leat_talk)
  cmake_parse_arguments(TALK "SERIAL" "NAME;SCRIPT;LABEL;TIMEOUT" "ENV" ${ARGN})
  set(command ${LEAT_TALK_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${TALK_SCRIPT})
  # A test that CI may repeat stops at its first failure, so that a timeout cannot conceal one.
  if(";${LEAT_TALK_REPEATABLE}" MATCHES ";${TALK_NAME}:")
    list(APPEND command --failfast)
  endif()
  if(NOT TALK_NAME MATCHES "${LEAT_TALK_THREADED}")
    list(APPEND TALK_LABEL few-threads)
  endif()
  if(NOT LEAT_SANITIZE)
    list(APPEND TALK_ENV "LEAT_CONFINE=${CMAKE_BINARY_DIR}/test/package")
  endif()
  if(TARGET leat)
    list(APPEND TALK_ENV "LEAT=$<TARGET_FILE:leat>")
  endif()
  set(environment "LEATD=$<TARGET_FILE:leatd>" "LEAT_SANITIZE=${LEAT_SANITIZE}"
    "PYTHONPATH=${CMAKE_SOURCE_DIR}/test" "PYTHONDONTWRITEBYTECODE=1" ${TALK_ENV})
  file(READ ${CMAKE_CURRENT_SOURCE_DIR}/${TALK_SCRIPT} text)
  if(text MATCHES "from lib import measure" OR "measure" IN_LIST TALK_LABEL)
    add_test(NAME ${TALK_NAME}_measured COMMAND ${command} CONFIGURATIONS measure)
    set_tests_properties(${TALK_NAME}_measured PROPERTIES LABELS measure TIMEOUT ${TALK_TIMEOUT}
      RUN_SERIAL ON FAIL_REGULAR_EXPRESSION "leatd crashed"
      ENVIRONMENT "${environment};LEAT_MEASURE=1")
  endif()
  if("measure" IN_LIST TALK_LABEL)
    return()
  endif()
  if(text MATCHES "SEED")
    list(APPEND TALK_LABEL seeded)
  endif()
  add_test(NAME ${TALK_NAME} COMMAND ${command})
  set_tests_properties(${TALK_NAME} PROPERTIES LABELS "${TALK_LABEL}" TIMEOUT ${TALK_TIMEOUT}
    FAIL_REGULAR_EXPRESSION "leatd crashed" ENVIRONMENT "${environment}")
  # The cost starts long tests first, so that none is left to run alone at the end.
  if(TALK_NAME MATCHES "${LEAT_TALK_HEAVY}")
    set_tests_properties(${TALK_NAME} PROPERTIES PROCESSORS 2 COST ${TALK_TIMEOUT})
  endif()
  if(TALK_SERIAL)
    set_tests_properties(${TALK_NAME} PROPERTIES RUN_SERIAL ON)
  endif()
endfunction()
