# The pages in web/ become a C file. Without npm, or with -DWITH_CONSOLE=OFF, leatd has none.
option(WITH_CONSOLE "build the web console into leatd (needs npm)" ON)
set(assets ${CMAKE_BINARY_DIR}/gen/console/assets.c)
file(GLOB_RECURSE pages CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/web/src/*)
set(npm)
if(WITH_CONSOLE)
  find_program(LEAT_NPM npm)
  if(LEAT_NPM)
    set(npm --npm ${LEAT_NPM})
  else()
    message(STATUS "npm is not installed: leatd gets no console")
  endif()
endif()

add_custom_command(
  OUTPUT ${assets}
  COMMAND Python3::Interpreter ${CMAKE_SOURCE_DIR}/tools/generate/console.py ${npm}
          ${CMAKE_SOURCE_DIR}/web ${CMAKE_BINARY_DIR}/web ${assets}
  DEPENDS ${CMAKE_SOURCE_DIR}/tools/generate/console.py ${CMAKE_SOURCE_DIR}/web/build.mjs
          ${CMAKE_SOURCE_DIR}/web/package-lock.json ${pages}
  COMMENT "Building the console"
  VERBATIM)

leat_room(console GENERATED ${assets})
