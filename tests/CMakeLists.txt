# The unit tests link against the libraries of the configuration that they are part of, so the product is not compiled
# again for them. They are built only on request: `scripts/build unit`, or one target such as core_tests.
set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL ON)

# Compilation is most of what the tests cost, so they are not optimized. Checks for undefined behaviour and coverage
# for fuzzing apply to the product's libraries only. Test files are compiled together; each has its own TEST_SUITE.
add_compile_options(-O0 -fno-sanitize=undefined "SHELL:-U _FORTIFY_SOURCE")
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  add_compile_options(-fno-sanitize=fuzzer-no-link)
  # Debian's doctest and RapidCheck would cause thousands of these.
  add_compile_options(-Wno-c2y-extensions -Wno-cpp -Wno-deprecated-declarations)
endif()
add_custom_target(unit_tests)
add_library(test_main OBJECT main.cc)
gpl_precompile(test_headers <doctest/doctest.h>)

# One program for each directory with *_test.cc files. It links only the library of that name, so that the tests of
# core cannot reach past core.
file(GLOB test_sources CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" "*/*_test.cc")
list(TRANSFORM test_sources REPLACE "/.*" "" OUTPUT_VARIABLE layers)
list(REMOVE_DUPLICATES layers)
foreach(layer IN LISTS layers)
  set(sources ${test_sources})
  list(FILTER sources INCLUDE REGEX "^${layer}/")
  add_executable(${layer}_tests ${sources})
  gpl_balance_units(${layer}_tests)
  get_target_property(uses_messages gpl_${layer} GPL_USES_MESSAGES)
  # The tests of net have a type with the same name as one in the messages.
  if(uses_messages AND NOT layer STREQUAL "net")
    gpl_use_precompiled(${layer}_tests test_headers)
  endif()
  target_link_libraries(${layer}_tests PRIVATE test_main gpl_${layer} rapidcheck)
  target_include_directories(${layer}_tests PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
  target_compile_definitions(${layer}_tests PRIVATE GPL_TEST_CASES="${CMAKE_SOURCE_DIR}/tests/cases")
  add_dependencies(unit_tests ${layer}_tests)
  add_test(NAME ${layer} COMMAND ${layer}_tests)
endforeach()

# These tests also replay the rules of earlier releases.
foreach(layer core wire)
  target_sources(${layer}_tests PRIVATE "${CMAKE_SOURCE_DIR}/src/migrate/replay_rules.cc")
endforeach()

# These tests of the posix layer also run on the portable back end.
add_executable(portable_tests posix/change_watch_test.cc posix/file_system_test.cc posix/packet_socket_test.cc
  posix/socket_test.cc)
target_link_libraries(portable_tests PRIVATE test_main gpl_posix_portable)
add_dependencies(unit_tests portable_tests)
add_test(NAME portable COMMAND portable_tests)

# Lists what would be staged: selection_oracle.py compares it with git.
add_executable(selection_tool artifact/selection_tool.cc)
target_link_libraries(selection_tool PRIVATE gpl_artifact)
add_dependencies(unit_tests selection_tool)

add_dependencies(unit_tests noise_tool mdns_tool)
