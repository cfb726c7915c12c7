# The benchmarks' own programs: the floor, and the load generator. bench/run drives them.
if(LEAT_FUZZ OR NOT TARGET leat_lib_wire OR NOT TARGET leat_lib_record)
  return()
endif()

add_executable(bench_floor floor.c)
target_link_libraries(bench_floor PRIVATE leat_lib_base Threads::Threads)

add_library(bench_slow_sync MODULE slow_sync.c)
# A library cannot be linked with the release's -pie.
set_target_properties(bench_slow_sync PROPERTIES LINK_OPTIONS "" COMPILE_OPTIONS -fPIC)

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/kafkagen.c)
  add_executable(bench_kafkagen kafkagen.c frames.c groups.c link.c options.c stats.c
                                transactions.c)
  target_link_libraries(bench_kafkagen PRIVATE leat_lib_wire leat_lib_record leat_lib_base)
  target_compile_options(bench_kafkagen PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}")
endif()

add_executable(bench_natsfloor natsfloor.c stats.c)
target_link_libraries(bench_natsfloor PRIVATE leat_lib_base)
target_compile_options(bench_natsfloor PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}")
add_executable(bench_natsgen natsgen.c link.c stats.c)
target_link_libraries(bench_natsgen PRIVATE leat_lib_base)
target_compile_options(bench_natsgen PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}")
add_executable(bench_jetgen jetgen.c jetpeer.c link.c stats.c)
target_link_libraries(bench_jetgen PRIVATE leat_lib_base)
target_compile_options(bench_jetgen PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}")

if(TARGET leat_lib_security)
  add_executable(bench_tlslink tlslink.c stats.c)
  target_link_libraries(bench_tlslink PRIVATE leat_lib_security leat_lib_base)
  target_compile_options(bench_tlslink PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}")
  add_executable(bench_guard guard.c stats.c)
  target_link_libraries(bench_guard PRIVATE leat_lib_security leat_lib_base)
  target_compile_options(bench_guard PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}")
endif()

pkg_check_modules(BENCH_RDKAFKA QUIET IMPORTED_TARGET rdkafka>=2.0)
if(BENCH_RDKAFKA_FOUND)
  add_executable(bench_rdflood rdflood.c stats.c)
  target_link_libraries(bench_rdflood PRIVATE leat_lib_base PkgConfig::BENCH_RDKAFKA
                                              Threads::Threads)
  target_compile_options(bench_rdflood PRIVATE "SHELL:-iquote ${CMAKE_SOURCE_DIR}")
endif()
