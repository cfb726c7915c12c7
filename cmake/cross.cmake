# Toolchain file for cross builds against Debian packages unpacked into a directory.
# Requires LEAT_TRIPLET (such as aarch64-linux-gnu) and LEAT_SYSROOT (that directory).
set(CMAKE_TRY_COMPILE_PLATFORM_VARIABLES LEAT_TRIPLET LEAT_SYSROOT)
string(REGEX MATCH "^[^-]+" CMAKE_SYSTEM_PROCESSOR "${LEAT_TRIPLET}")
set(CMAKE_SYSTEM_NAME Linux)
# Debian has no cross compiler of GCC 16. Clang links with the binutils of the target.
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_C_COMPILER_TARGET ${LEAT_TRIPLET})
set(CMAKE_LIBRARY_ARCHITECTURE ${LEAT_TRIPLET})
set(CMAKE_SYSROOT ${LEAT_SYSROOT})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${LEAT_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR}
    ${LEAT_SYSROOT}/usr/lib/${LEAT_TRIPLET}/pkgconfig:${LEAT_SYSROOT}/usr/share/pkgconfig)
