# The man pages, where scdoc is installed, and the completions, which the binary prints itself.
find_program(SCDOC scdoc)
set(made)
if(SCDOC)
  set(fill "${PROJECT_SOURCE_DIR}/cmake/option_lists.cmake")
  include("${fill}")
  file(GLOB pages CONFIGURE_DEPENDS *.scd)
  foreach(page IN LISTS pages)
    cmake_path(GET page STEM LAST_ONLY name)  # gpl-run.1
    string(REGEX REPLACE ".*\\." "" section "${name}")
    set(output "${CMAKE_CURRENT_BINARY_DIR}/${name}")
    add_custom_command(
      OUTPUT "${output}"
      COMMAND "${CMAKE_COMMAND}" "-DINPUT=${page}" "-DOUTPUT=${output}.scd" -P "${fill}"
      COMMAND "${SCDOC}" < "${output}.scd" > "${output}"
      COMMAND "${CMAKE_COMMAND}" -E rm "${output}.scd"
      DEPENDS "${page}" ${option_list_sources} VERBATIM)
    install(FILES "${output}" DESTINATION "${CMAKE_INSTALL_MANDIR}/man${section}")
    list(APPEND made "${output}")
  endforeach()
else()
  message(STATUS "scdoc is not installed: no man pages")
endif()

function(gpl_completion shell name folder)
  set(output "${CMAKE_CURRENT_BINARY_DIR}/${shell}/${name}")
  add_custom_command(
    OUTPUT "${output}"
    COMMAND "${CMAKE_COMMAND}" -E make_directory "${CMAKE_CURRENT_BINARY_DIR}/${shell}"
    COMMAND gpl completion ${shell} > "${output}"
    DEPENDS gpl VERBATIM)
  install(FILES "${output}" DESTINATION "${CMAKE_INSTALL_DATADIR}/${folder}")
  set(made ${made} "${output}" PARENT_SCOPE)
endfunction()
# A cross-built macOS binary cannot run here. scripts/package adds its completions.
if(NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR)
  gpl_completion(bash gpl bash-completion/completions)
  gpl_completion(zsh _gpl zsh/site-functions)
  gpl_completion(fish gpl.fish fish/vendor_completions.d)
endif()

add_custom_target(documents ALL DEPENDS ${made})
