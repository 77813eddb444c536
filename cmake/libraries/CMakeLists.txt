# A separate project that compiles gpl's static libraries for Apple Silicon. SOURCES is a directory with their unpacked
# Debian source packages. scripts/macos_cross.sh builds it.
cmake_minimum_required(VERSION 4.4)
project(gpl_libraries LANGUAGES C CXX)
set(CMAKE_C_FLAGS_RELEASE -O2)
set(CMAKE_CXX_FLAGS_RELEASE -O2)
add_compile_options(-fvisibility=hidden -fstack-protector-strong)

# Debian's source has no configure script, so the features of macOS are listed here. The generated version.h comes from
# libsodium-dev. Without HAVE_SAFE_ARC4RANDOM, the library keeps /dev/urandom open, and gpl's forked processes close it.
file(GLOB_RECURSE sources "${SOURCES}/libsodium/src/libsodium/*.c")
add_library(sodium STATIC ${sources})
target_include_directories(sodium PRIVATE
  "${SOURCES}/libsodium/src/libsodium/include/sodium" "${CMAKE_INSTALL_PREFIX}/include/sodium")
target_compile_definitions(sodium PRIVATE
  CONFIGURED=1 SODIUM_STATIC NATIVE_LITTLE_ENDIAN HAVE_TI_MODE HAVE_INLINE_ASM HAVE_C_VARARRAYS HAVE_ATOMIC_OPS
  HAVE_WEAK_SYMBOLS HAVE_PTHREAD HAVE_NANOSLEEP HAVE_GETPID HAVE_SYS_RANDOM_H HAVE_GETENTROPY HAVE_MEMSET_S
  HAVE_SYS_MMAN_H HAVE_MMAP HAVE_MLOCK HAVE_MADVISE HAVE_MPROTECT HAVE_POSIX_MEMALIGN HAVE_SAFE_ARC4RANDOM)
target_compile_options(sodium PRIVATE -fno-strict-aliasing -fno-strict-overflow -UNDEBUG)

file(GLOB sources "${SOURCES}/libzstd/lib/common/*.c" "${SOURCES}/libzstd/lib/*compress/*.c")
add_library(zstd STATIC ${sources})

add_library(pugixml STATIC "${SOURCES}/pugixml/src/pugixml.cpp")

add_library(http_parser STATIC "${SOURCES}/http-parser/http_parser.c")
target_compile_definitions(http_parser PRIVATE HTTP_PARSER_STRICT=0)  # as in Debian's library

add_library(utf8proc STATIC "${SOURCES}/utf8proc/utf8proc.c")
target_compile_definitions(utf8proc PRIVATE UTF8PROC_STATIC)

install(TARGETS sodium zstd pugixml http_parser utf8proc ARCHIVE DESTINATION lib)
