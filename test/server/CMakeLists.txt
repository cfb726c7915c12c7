# A library that counts the bytes that a server decompresses.
if(NOT LEAT_SANITIZE) # a sanitizer's library must be loaded first
  add_library(talk_inflated MODULE inflated.c)
endif()
