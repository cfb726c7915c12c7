leat_room(security LIBS crypt ssl crypto sodium unistring)
if(TARGET security_jks_test)
  target_compile_definitions(security_jks_test PRIVATE SOURCES="${CMAKE_SOURCE_DIR}/")
endif()
