# gpl_layer(NAME [FAST] [DEPENDS LAYER...]): the static library gpl_NAME from the sources in src/NAME and its rooms,
# for speed instead of size if FAST. Headers for others are in include/gpl/NAME, the rest beside their sources.
function(gpl_layer name)
  cmake_parse_arguments(ARG "FAST" "" "DEPENDS" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/src/${name}/*.cc")
  add_library(gpl_${name} STATIC ${sources})
  target_include_directories(gpl_${name} PUBLIC "${CMAKE_SOURCE_DIR}/include" "${CMAKE_SOURCE_DIR}/src")
  if(ARG_FAST AND CMAKE_BUILD_TYPE STREQUAL "Release")
    target_compile_options(gpl_${name} PRIVATE -O2)
  elseif(ARG_FAST AND GPL_FUZZ)  # with sanitizers, to optimise the others takes longer than their tests
    target_compile_options(gpl_${name} PRIVATE -O1)
  endif()
  foreach(layer IN LISTS ARG_DEPENDS)
    target_link_libraries(gpl_${name} PUBLIC gpl_${layer})
  endforeach()
endfunction()
