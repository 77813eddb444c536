# gpl_layer(NAME [FAST [ONLY SOURCE...]] [DEPENDS LAYER...]): the static library gpl_NAME from the sources below
# src/NAME. FAST optimizes the layer, or only the named sources, for speed instead of size.
# Headers for others are in include/gpl/NAME, the rest beside their sources.
# An underscore in NAME stands for a slash: slurm_syntax is in src/slurm/syntax.
function(gpl_layer name)
  if(name STREQUAL "posix")
    gpl_posix_layer()
    return()
  endif()
  cmake_parse_arguments(ARG "FAST" "" "ONLY;DEPENDS" ${ARGN})
  string(REPLACE "_" "/" directory ${name})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/src/${directory}/*.cc")
  add_library(gpl_${name} STATIC ${sources})
  target_include_directories(gpl_${name} PUBLIC "${CMAKE_SOURCE_DIR}/include" "${CMAKE_SOURCE_DIR}/src")
  gpl_balance_units(gpl_${name})
  if(name STREQUAL "wire" OR "wire" IN_LIST ARG_DEPENDS OR "cli" IN_LIST ARG_DEPENDS)
    set_target_properties(gpl_${name} PROPERTIES GPL_USES_MESSAGES ON)
    if(ARG_ONLY OR NOT ARG_FAST)
      gpl_use_precompiled(gpl_${name} gpl_headers)
    endif()
  endif()
  if(ARG_ONLY AND CMAKE_BUILD_TYPE STREQUAL "Release")
    list(TRANSFORM ARG_ONLY PREPEND "src/${directory}/")
    set_source_files_properties(${ARG_ONLY} PROPERTIES COMPILE_OPTIONS -O2 SKIP_PRECOMPILE_HEADERS ON)
  elseif(ARG_FAST AND CMAKE_BUILD_TYPE STREQUAL "Release")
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
