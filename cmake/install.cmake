# Install rules: programs, man pages, shell completions, systemd unit, configuration, licence.
include(GNUInstallDirs)
if(LEAT_FUZZ)
  return()
endif()

set(LEAT_PROGRAMS leatd)
if(TARGET leat)
  list(APPEND LEAT_PROGRAMS leat)
endif()
install(TARGETS ${LEAT_PROGRAMS} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES LICENSE CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(CODE "set(LEAT_BUILD \"${CMAKE_BINARY_DIR}\")
set(LEAT_SYSCONFDIR \"${CMAKE_INSTALL_SYSCONFDIR}\")")
install(SCRIPT cmake/install_service.cmake)

# Man pages and completions come from running the programs, so a cross build needs an emulator.
if(LEAT_SANITIZE OR LEAT_FUZZ OR LEAT_COVERAGE OR
   (CMAKE_CROSSCOMPILING AND NOT CMAKE_CROSSCOMPILING_EMULATOR))
  return()
endif()

# leat_printed(FILE FOLDER COMMAND...): the output of COMMAND is installed as FOLDER/FILE.
function(leat_printed file folder)
  set(path ${CMAKE_BINARY_DIR}/install/${file})
  add_custom_command(
    OUTPUT ${path} COMMAND ${ARGN} > ${path}.new
    COMMAND ${CMAKE_COMMAND} -E rename ${path}.new ${path}
    DEPENDS ${LEAT_PROGRAMS} tools/generate/man.py src/broker/settings.def etc/leat.conf VERBATIM)
  set_property(DIRECTORY APPEND PROPERTY LEAT_PRINTED ${path})
  install(FILES ${path} DESTINATION ${folder})
endfunction()

set(man ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/generate/man.py)
set(share ${CMAKE_INSTALL_DATADIR})
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/install)
leat_printed(leatd.8 ${CMAKE_INSTALL_MANDIR}/man8
             ${man} leatd ${PROJECT_VERSION} $<TARGET_FILE:leatd>)
leat_printed(leat.conf.5 ${CMAKE_INSTALL_MANDIR}/man5
             ${man} leat.conf ${PROJECT_VERSION} ${CMAKE_SOURCE_DIR})
if(TARGET leat)
  leat_printed(leat.1 ${CMAKE_INSTALL_MANDIR}/man1
               ${man} leat ${PROJECT_VERSION} $<TARGET_FILE:leat>)
  leat_printed(leat ${share}/bash-completion/completions leat completion bash)
  leat_printed(_leat ${share}/zsh/site-functions leat completion zsh)
  leat_printed(leat.fish ${share}/fish/vendor_completions.d leat completion fish)
endif()
get_property(printed DIRECTORY PROPERTY LEAT_PRINTED)
add_custom_target(leat_printed ALL DEPENDS ${printed})
