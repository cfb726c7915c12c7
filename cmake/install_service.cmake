# Run by `cmake --install`: installs the systemd unit, its user, and a configuration if none exists.
set(source ${CMAKE_CURRENT_LIST_DIR}/../etc)
cmake_path(IS_ABSOLUTE LEAT_SYSCONFDIR is_absolute)
if(is_absolute)
  set(folder ${LEAT_SYSCONFDIR}/leat)
elseif(CMAKE_INSTALL_PREFIX STREQUAL "/usr")
  set(folder /etc/leat)
else()
  set(folder ${CMAKE_INSTALL_PREFIX}/${LEAT_SYSCONFDIR}/leat)
endif()

# Substitute this installation's paths into the unit.
file(READ ${source}/leat.service unit)
string(REPLACE "/usr/bin/leat" "${CMAKE_INSTALL_PREFIX}/bin/leat" unit "${unit}")
string(REPLACE "/etc/leat" "${folder}" unit "${unit}")
file(WRITE ${LEAT_BUILD}/install/leat.service "${unit}")
file(INSTALL DESTINATION ${CMAKE_INSTALL_PREFIX}/lib/systemd/system
     TYPE FILE FILES ${LEAT_BUILD}/install/leat.service)
file(INSTALL DESTINATION ${CMAKE_INSTALL_PREFIX}/lib/sysusers.d
     TYPE FILE FILES ${source}/sysusers.conf RENAME leat.conf)

# Keep an existing configuration, which may have been edited.
if(EXISTS $ENV{DESTDIR}${folder}/leat.conf)
  message(STATUS "Kept: $ENV{DESTDIR}${folder}/leat.conf")
else()
  file(INSTALL DESTINATION ${folder} TYPE FILE FILES ${source}/leat.conf)
endif()
