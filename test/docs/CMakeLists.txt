# The manual: its examples work as they are written, and its reference pages are current.
if(NOT TARGET leatd OR NOT TARGET leat)
  return()
endif()
include(${CMAKE_SOURCE_DIR}/test/lib/talk.cmake)

leat_talk(NAME docs_pages SCRIPT pages.py LABEL talk TIMEOUT 400)
leat_talk(NAME docs_openapi SCRIPT openapi.py LABEL talk TIMEOUT 180)
leat_talk(NAME docs_reference SCRIPT reference.py LABEL talk TIMEOUT 180)
