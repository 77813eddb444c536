# Finds the libraries. One error names everything that is missing.

# The compilers for macOS search neither Homebrew's prefix nor the libraries that scripts/build prepares.
if(APPLE)
  foreach(prefix IN LISTS CMAKE_PREFIX_PATH)
    include_directories(SYSTEM "${prefix}/include")
  endforeach()
  # Debian's Asio and toml++ expect other headers to include these, which libc++ does only before C++23.
  add_compile_options("SHELL:-include cfloat" "SHELL:-include exception" "SHELL:-include stdexcept")
endif()

set(missing_files "")
set(missing_packages "")

# gpl_require(VARIABLE FILE PACKAGE): finds FILE, a header, a static library or a script, which Debian ships in
# PACKAGE.
macro(gpl_require variable file package)
  if("${file}" MATCHES "\\.a$")
    find_library(${variable} ${file})
  elseif("${file}" MATCHES "\\.js$")
    find_file(${variable} ${file} PATHS /usr/local/share/javascript /usr/share/javascript)
  else()
    find_file(${variable} ${file} HINTS ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES})
  endif()
  if(NOT ${variable})
    list(APPEND missing_files ${file})
    list(APPEND missing_packages ${package})
  endif()
endmacro()

gpl_require(ASIO_HEADER asio.hpp libasio-dev)
gpl_require(CLI11_HEADER CLI/CLI.hpp libcli11-dev)
gpl_require(JSON_HEADER nlohmann/json.hpp nlohmann-json3-dev)
gpl_require(MSGPACK_HEADER msgpack.hpp libmsgpack-cxx-dev)
gpl_require(PROTOZERO_HEADER protozero/pbf_reader.hpp libprotozero-dev)
gpl_require(TOML_HEADER toml++/toml.h libtomlplusplus-dev)
gpl_require(UTFCPP_HEADER utf8cpp/utf8.h libutfcpp-dev)
gpl_require(XXHASH_HEADER xxhash.h libxxhash-dev)
gpl_require(CHART_JS chart.js/chart.min.js libjs-chart.js)
gpl_require(HTTP_PARSER_HEADER http_parser.h libhttp-parser-dev)
gpl_require(HTTP_PARSER libhttp_parser.a libhttp-parser-dev)
gpl_require(PUGIXML libpugixml.a libpugixml-dev)
gpl_require(SODIUM libsodium.a libsodium-dev)
gpl_require(UTF8PROC libutf8proc.a libutf8proc-dev)
gpl_require(ZSTD libzstd.a libzstd-dev)

if(missing_files)
  list(JOIN missing_files ", " missing_files)
  if(APPLE)
    message(FATAL_ERROR "Cannot build gpl without ${missing_files}. scripts/build installs the dependencies.")
  endif()
  list(REMOVE_DUPLICATES missing_packages)
  list(JOIN missing_packages " " missing_packages)
  message(FATAL_ERROR "Cannot build gpl without ${missing_files}. On Debian and Ubuntu:\n"
                      "  sudo apt-get install ${missing_packages}\n")
endif()
