# Finds GCC 16. Include it before project().
function(gpl_validate_gcc result program)
  execute_process(COMMAND "${program}" -dumpfullversion OUTPUT_VARIABLE version ERROR_QUIET)
  if(NOT version VERSION_GREATER_EQUAL 16)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()

# It is the default compiler on Linux, and the builds with clang use its standard library.
find_program(GPL_GCC NAMES $ENV{CXX} g++ g++-16 VALIDATOR gpl_validate_gcc NO_CACHE)
if(GPL_GCC AND CMAKE_HOST_LINUX AND "$ENV{CXX}" STREQUAL "")
  set(ENV{CXX} "${GPL_GCC}")
endif()
