file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
list(REMOVE_ITEM sources "${CMAKE_CURRENT_SOURCE_DIR}/main.cc")
# The commands are a library, so that tests can call them.
add_library(gpl_cmd STATIC ${sources})
gpl_balance_units(gpl_cmd)
gpl_use_precompiled(gpl_cmd gpl_headers)
set_target_properties(gpl_cmd PROPERTIES GPL_USES_MESSAGES ON)
target_include_directories(gpl_cmd PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(gpl_cmd PUBLIC gpl_bridge gpl_dev gpl_doctor gpl_jobspec gpl_slurm_commands gpl_startup gpl_web)

function(gpl_program target directory)
  add_executable(${target} main.cc)
  gpl_use_precompiled(${target} gpl_headers)
  target_link_libraries(${target} PRIVATE gpl_cmd)
  set_target_properties(${target} PROPERTIES OUTPUT_NAME gpl RUNTIME_OUTPUT_DIRECTORY "${directory}")
  if(APPLE)
    # macOS has no static executables. The symbols stay, so that the system's crash reports name functions.
    target_link_options(${target} PRIVATE -Wl,-dead_strip)
    return()
  endif()
  target_link_options(${target} PRIVATE -Wl,--gc-sections)
  if(GPL_STATIC)
    set_target_properties(${target} PROPERTIES GPL_STATIC_PIE ON)
    # A static-pie's relocations take 3 % of it, and next to nothing when packed.
    target_link_options(${target} PRIVATE -Wl,-z,pack-relative-relocs)
    set_target_properties(${target} PROPERTIES RULE_LAUNCH_LINK "sh \"${CMAKE_SOURCE_DIR}/cmake/quiet_link.sh\"")
  endif()
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    # gpl.symbols translates the addresses in a crash report into function names.
    add_custom_command(TARGET ${target} POST_BUILD VERBATIM
      COMMAND "${CMAKE_OBJCOPY}" --only-keep-debug "$<TARGET_FILE:${target}>" "${directory}/gpl.symbols"
      COMMAND "${CMAKE_STRIP}" "$<TARGET_FILE:${target}>")
  endif()
endfunction()

gpl_program(gpl "${CMAKE_BINARY_DIR}")
if(GPL_FUZZ)
  target_sources(gpl PRIVATE "${CMAKE_SOURCE_DIR}/tests/sanitizer_hooks.cc")
  # The sanitizers' tables need a million relocations, which would double the cost of each start.
  target_link_options(gpl PRIVATE -no-pie)
endif()
gpl_program(gpl_portable "${CMAKE_BINARY_DIR}/portable")
set_target_properties(gpl_portable PROPERTIES GPL_PORTABLE ON EXCLUDE_FROM_ALL ON)
install(TARGETS gpl RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}")
