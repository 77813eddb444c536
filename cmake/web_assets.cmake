# Compiles the files of the web page into gpl_web. An edit recompiles only the generated source.
file(GLOB web_assets CONFIGURE_DEPENDS
  src/web/assets/*.html src/web/assets/*.css src/web/assets/*.js src/web/assets/*.svg)
set(web_source "${CMAKE_BINARY_DIR}/web/assets.cc")
add_custom_command(
  OUTPUT "${web_source}"
  COMMAND "${CMAKE_COMMAND}" "-DASSETS=${web_assets}" "-DCHART_JS=${CHART_JS}" "-DOUTPUT=${web_source}"
          -P "${CMAKE_CURRENT_LIST_DIR}/embed_assets.cmake"
  DEPENDS ${web_assets} "${CHART_JS}" "${CMAKE_CURRENT_LIST_DIR}/embed_assets.cmake"
  VERBATIM)
target_sources(gpl_web PRIVATE "${web_source}")
set_source_files_properties("${web_source}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
