# Language level, warnings and sections: the same for every target.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# The project has no modules, and scanning for them turns off unity builds.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# Assertions stay on in release: a programmer's error must not go on as wrong state.
# For size: most of gpl waits for others, and is to be carried about. What is busy is compiled for
# speed (cmake/layers.cmake).
set(CMAKE_CXX_FLAGS_RELEASE "-Os")

option(CMAKE_UNITY_BUILD "Compile the sources of a layer together" ON)

# Off by default, because each new compiler version adds warnings.
option(GPL_WERROR "Treat the warnings of g++ and of the macOS build as errors" OFF)

add_compile_options(-ffunction-sections -fdata-sections)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
  # char is unsigned on ARM Linux. All peers of a mixed cluster must compute the same state from the same bytes.
  add_compile_options(-fsigned-char)
  # These notes describe calling conventions of compilers that are too old to build gpl.
  add_compile_options(-Wno-psabi)
  # Kernels for Grace use 64 KiB pages, and cannot load segments with a smaller alignment.
  add_link_options(-Wl,-z,max-page-size=65536)
elseif(NOT APPLE)
  # On aarch64, this gives every function a GOT entry, and glibc's static library can reach only 4,096 of them.
  add_compile_options(-fno-plt)
endif()
add_compile_options(
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wold-style-cast -Wcast-qual
  -Wnon-virtual-dtor -Woverloaded-virtual -Wformat=2 -Wimplicit-fallthrough -Wswitch-enum -Wundef)
if(GPL_WERROR AND (APPLE OR CMAKE_CXX_COMPILER_ID STREQUAL "GNU"))
  add_compile_options(-Werror)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_compile_options(-Wduplicated-cond -Wlogical-op -Wuseless-cast)
  # -Wsubobject-linkage: what a source includes is no header here, but another source.
  add_compile_options(-Wno-subobject-linkage)
  # For size it would copy every short string by `rep movsb`, which is slow to start.
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" AND CMAKE_BUILD_TYPE STREQUAL "Release")
    add_compile_options(-mstringop-strategy=libcall)
  endif()
endif()
