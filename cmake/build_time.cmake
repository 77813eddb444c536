# Most of a small source's compile time goes into its headers. Sources are therefore compiled together, and the
# largest headers are precompiled.
set(GPL_UNITY_SOURCES 40 CACHE STRING "The most sources that are compiled together")
set(CMAKE_UNITY_BUILD_BATCH_SIZE ${GPL_UNITY_SOURCES})

# The cache is in the user's cache directory, so it survives the clone. CCACHE_DISABLE=1 turns it off.
find_program(CCACHE ccache)
if(CCACHE AND NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER AND NOT APPLE)
  # Without this setting, ccache skips every source that uses a precompiled header.
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_SLOPPINESS=pch_defines,time_macros "${CCACHE}")
endif()

if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # The builds that use clang give their layers different sanitizers, so they cannot share a precompiled header.
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
elseif(CMAKE_UNITY_BUILD)
  # By default, g++ collects garbage from 128 MB on, which frees little while it parses.
  add_compile_options(--param=ggc-min-heapsize=700000)
endif()

# gpl_balance_units(TARGET): gives the target's compilation units equal sizes, so that no small one remains.
function(gpl_balance_units target)
  get_target_property(sources ${target} SOURCES)
  list(LENGTH sources count)
  math(EXPR units "(${count} + ${GPL_UNITY_SOURCES} - 1) / ${GPL_UNITY_SOURCES}")
  math(EXPR size "(${count} + ${units} - 1) / ${units}")
  set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE ${size})
endfunction()

# gpl_precompile(NAME HEADER...): precompiles the messages and these headers, with the current directory's options.
function(gpl_precompile name)
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL "${CMAKE_CURRENT_BINARY_DIR}/${name}.cc")
  target_include_directories(${name} PRIVATE "${CMAKE_SOURCE_DIR}/include" "${CMAKE_SOURCE_DIR}/src")
  target_precompile_headers(${name} PRIVATE <filesystem> <functional> <thread> <gpl/wire/codec.h> ${ARGN})
  if(CMAKE_CXX_COMPILER_LAUNCHER MATCHES "ccache$")
    # #pragma once compares whole files, so a changed comment must be a cache miss. Depend mode hashes the files.
    set(launcher env CCACHE_DEPEND=1 CCACHE_NAMESPACE=precompiled ${CMAKE_CXX_COMPILER_LAUNCHER})
    set_target_properties(${name} PROPERTIES CXX_COMPILER_LAUNCHER "${launcher}")
  endif()
endfunction()

# gpl_use_precompiled(TARGET NAME): the target must have the same optimization level as NAME.
function(gpl_use_precompiled target name)
  if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
    target_precompile_headers(${target} REUSE_FROM ${name})
    # A program would otherwise get -fPIE, with which g++ rejects the header.
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${target} PRIVATE -fPIC -fpch-preprocess)
  endif()
endfunction()
