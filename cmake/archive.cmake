# The install component "archive": programs that need only glibc, and the licences of their parts.
#
# Libraries are linked statically. Beside the programs, a copy of OpenSSL would also be given to the
# system's libcurl, which may need a newer one. The shared libraries in lib have no such users:
# Debian has no static Roaring or SASL, and libedit has a function of the same name as one of Leat.
# The LGPL requires that users can replace libunistring, and libcurl works with Debian 12's version.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Release" OR NOT TARGET leat)
  return()
endif()

set(folder ${CMAKE_BINARY_DIR}/archive)
set(static ssl crypto crypt sodium zstd lz4 snappy z sqlite3 stdc++)
set(shared roaring sasl2 unistring edit tinfo bsd md)
leat_find_static(${folder}/static missing ${static} rdkafka)
foreach(name ${shared})
  find_library(LEAT_SHARED_${name}
               NAMES lib${name}.so.6 lib${name}.so.2 lib${name}.so.0 lib${name}.so)
  if(NOT LEAT_SHARED_${name})
    set(missing ${name})
  endif()
endforeach()
if(missing)
  message(STATUS "lib${missing} is not installed as needed: the archive cannot be built")
  return()
endif()

add_executable(leatd_archive EXCLUDE_FROM_ALL src/server/main.c)
add_executable(leat_archive EXCLUDE_FROM_ALL src/cli/main.c)
target_link_libraries(leatd_archive PRIVATE leat_server)
target_link_libraries(leat_archive PRIVATE leat_cli)
# pkg-config names the shared librdkafka, which the linker drops if nothing is left to it. The old
# kind of search path also applies to the libraries that libedit needs.
target_link_options(leat_archive PRIVATE -Wl,--whole-archive,-lrdkafka,--no-whole-archive
                    -Wl,--disable-new-dtags)
# The rooms name no dependencies of their libraries, so a group at the end of the command has them.
list(JOIN static ",-l" group)
add_library(leat_archive_rest INTERFACE)
target_link_libraries(leat_archive_rest INTERFACE
  "-Wl,--start-group,-l${group},${LEAT_SHARED_sasl2},-lm,--end-group")
foreach(name leatd leat)
  target_link_libraries(${name}_archive PRIVATE leat_archive_rest)
  target_link_directories(${name}_archive BEFORE PRIVATE ${folder}/static)
  target_link_options(${name}_archive PRIVATE -static-libgcc)
  set_target_properties(${name}_archive PROPERTIES OUTPUT_NAME ${name}
    RUNTIME_OUTPUT_DIRECTORY ${folder} INSTALL_RPATH "$ORIGIN/../lib" BUILD_WITH_INSTALL_RPATH ON)
endforeach()

set(part COMPONENT archive EXCLUDE_FROM_ALL)
install(TARGETS leatd_archive leat_archive RUNTIME DESTINATION bin ${part})
install(FILES LICENSE CHANGELOG.md etc/leat.conf DESTINATION . ${part})
foreach(name ${shared})
  get_filename_component(file ${LEAT_SHARED_${name}} REALPATH)
  execute_process(COMMAND ${CMAKE_OBJDUMP} -p ${file} OUTPUT_VARIABLE headers)
  string(REGEX MATCH "SONAME +([^\n]+)" line "${headers}")
  install(FILES ${file} DESTINATION lib RENAME ${CMAKE_MATCH_1} ${part})
endforeach()
foreach(package libbsd-dev libcrypt-dev libedit-dev liblz4-dev libmd-dev librdkafka-dev
        libroaring-dev libsasl2-2 libsnappy-dev libsodium-dev libsqlite3-dev libssl-dev libstdc++6
        libtinfo6 libunistring-dev libzstd-dev zlib1g-dev)
  get_filename_component(file ${CMAKE_SYSROOT}/usr/share/doc/${package}/copyright REALPATH)
  string(REGEX REPLACE "-dev$" "" name ${package})
  install(FILES ${file} DESTINATION licences RENAME ${name} ${part})
endforeach()
install(DIRECTORY ${CMAKE_SYSROOT}/usr/share/common-licenses DESTINATION licences ${part})
