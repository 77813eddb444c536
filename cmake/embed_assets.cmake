# A script for `cmake -P`. Writes OUTPUT, which implements src/web/assets.h with the files ASSETS and CHART_JS.
# The files are embedded unchanged, including their license notices.
cmake_minimum_required(VERSION 4.4)
set(arrays "")
set(rows "")
foreach(path IN LISTS ASSETS CHART_JS)
  cmake_path(GET path FILENAME name)
  if(path STREQUAL CHART_JS)
    set(name chart.min.js)
  endif()
  string(MAKE_C_IDENTIFIER "${name}" array)
  file(READ "${path}" bytes HEX)
  string(REGEX REPLACE "(..)" "'\\\\x\\1'," bytes "${bytes}")
  string(APPEND arrays "  static constexpr char ${array}[] = {${bytes}0};\n")
  string(APPEND rows "      {\"/${name}\", {${array}, sizeof ${array} - 1}},\n")
endforeach()
file(WRITE "${OUTPUT}" "#include \"web/assets.h\"

std::span<const gpl::web::Asset> gpl::web::assets() {
${arrays}  static constexpr Asset all[] = {
${rows}  };
  return all;
}
")
