# Compiler and linker flags of every target. Release builds are hardened.
# A newer compiler has new warnings, which must not stop a user's build. CI sets the variable
# LEAT_WERROR, and the build directory remembers it, because a change rebuilds everything.
if(DEFINED ENV{LEAT_WERROR})
  set(LEAT_WERROR "$ENV{LEAT_WERROR}" CACHE BOOL "make warnings errors" FORCE)
endif()
set(werror "")
if(LEAT_WERROR)
  set(werror -Werror)
endif()
add_compile_definitions(_GNU_SOURCE LEAT_VERSION="${PROJECT_VERSION}")
add_compile_options(
  -Wall -Wextra ${werror} -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wformat=2
  -Wimplicit-fallthrough -Wpointer-arith -Wno-unused-parameter -fno-strict-aliasing -g)

if(LEAT_FUZZ)
  # Pointer arithmetic is not checked, because an empty slice may have a null pointer.
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize=pointer-overflow
                      -fno-sanitize-recover=all -fno-omit-frame-pointer -O1)
  add_link_options(-fsanitize=address,undefined)
elseif(LEAT_SANITIZE STREQUAL "thread")
  add_compile_options(-fsanitize=thread -fno-omit-frame-pointer -O1)
  add_link_options(-fsanitize=thread)
elseif(CMAKE_BUILD_TYPE STREQUAL "Release")
  set(CMAKE_C_FLAGS_RELEASE "-O2 -DNDEBUG")
  # The same bytes in every folder: no path of the machine gets into a program.
  add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}=.
                      -ffile-prefix-map=${CMAKE_BINARY_DIR}=build)
  # Clang warns about a function that only DCHECK calls.
  add_compile_options($<$<C_COMPILER_ID:Clang>:-Wno-unneeded-internal-declaration>)
  add_compile_options(-fstack-protector-strong -fstack-clash-protection -fPIE)
  add_link_options(-pie -Wl,-z,relro,-z,now,-z,noexecstack -Wl,--as-needed)
endif()
# The tests check the same bounds as a release. Ubuntu's compilers define the macro themselves.
if(CMAKE_BUILD_TYPE MATCHES "^Rel")
  add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
endif()
if(LEAT_COVERAGE)
  add_compile_options(--coverage)
  add_link_options(--coverage)
endif()
# The tests are about 400 programs, for which GNU ld needs several minutes in each build.
find_program(LEAT_MOLD mold)
if(LEAT_TESTS AND LEAT_MOLD)
  add_link_options(-fuse-ld=mold)
endif()
