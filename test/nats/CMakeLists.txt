# NATS clients in C, and a library that counts a server's allocations.
pkg_check_modules(NATS REQUIRED IMPORTED_TARGET libnats)
leat_client(talk_libnats_client libnats.c PkgConfig::NATS)
leat_client(talk_libnats_login libnats_login.c PkgConfig::NATS)
leat_client(talk_jetstream_client jetstream_clients.c PkgConfig::NATS)

if(NOT LEAT_SANITIZE) # sanitizers have their own allocator
  add_library(talk_allocations MODULE allocations.c)
endif()
