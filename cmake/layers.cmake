# gpl_layer(NAME [FAST] [DEPENDS LAYER...]): the static library gpl_NAME from the sources in src/NAME and its rooms,
# for speed instead of size if FAST. Headers for others are in include/gpl/NAME, the rest beside their sources.
# An underscore in NAME stands for a slash: slurm_syntax is in src/slurm/syntax.
function(gpl_layer name)
  if(name STREQUAL "posix")
    gpl_posix_layer()
    return()
  endif()
  cmake_parse_arguments(ARG "FAST" "" "DEPENDS" ${ARGN})
  string(REPLACE "_" "/" directory ${name})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/src/${directory}/*.cc")
  add_library(gpl_${name} STATIC ${sources})
  target_include_directories(gpl_${name} PUBLIC "${CMAKE_SOURCE_DIR}/include" "${CMAKE_SOURCE_DIR}/src")
  if(ARG_FAST AND CMAKE_BUILD_TYPE STREQUAL "Release")
    target_compile_options(gpl_${name} PRIVATE -O2)
  elseif(ARG_FAST AND GPL_FUZZ)
    # Unoptimized, their tests take minutes, and the deepest permitted directory overflows the stack.
    target_compile_options(gpl_${name} PRIVATE -O1)
  elseif(GPL_FUZZ)
    # These checks add a third to the compile time. They stay on in the layers that decode bytes, and ASan catches
    # null pointers and freed objects everywhere.
    target_compile_options(gpl_${name} PRIVATE -fno-sanitize=null,alignment,vptr,function)
  endif()
  foreach(layer IN LISTS ARG_DEPENDS)
    target_link_libraries(gpl_${name} PUBLIC gpl_${layer})
  endforeach()
endfunction()
