# Static linking. The rooms link by name, and the linker takes the first folder that has the name.

# leat_find_static(FOLDER MISSING NAME...): fills the folder with links to these static libraries.
function(leat_find_static folder missing)
  file(MAKE_DIRECTORY ${folder})
  set(${missing} "" PARENT_SCOPE)
  file(GLOB compiler_folders ${CMAKE_SYSROOT}/usr/lib/gcc/${CMAKE_LIBRARY_ARCHITECTURE}/*)
  foreach(name ${ARGN})
    find_library(LEAT_STATIC_${name} lib${name}.a HINTS ${compiler_folders})
    if(LEAT_STATIC_${name})
      file(CREATE_LINK ${LEAT_STATIC_${name}} ${folder}/lib${name}.a SYMBOLIC)
    else()
      set(${missing} ${name} PARENT_SCOPE)
    endif()
  endforeach()
endfunction()

# An upgrade of the system then changes no result of a stored query.
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND LEAT_STATIC_SQLITE)
  leat_find_static(${CMAKE_BINARY_DIR}/static missing sqlite3)
  add_link_options(-L${CMAKE_BINARY_DIR}/static)
endif()
