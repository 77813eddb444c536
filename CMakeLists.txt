cmake_minimum_required(VERSION 3.25)
project(gpl VERSION 0.3.0 LANGUAGES CXX DESCRIPTION "A workload-agnostic GPU layer in one binary")

include(GNUInstallDirs)
include(cmake/toolchain.cmake)
include(cmake/hardening.cmake)
include(cmake/dependencies.cmake)
include(cmake/platform.cmake)
include(cmake/layers.cmake)

# What peers, keepers and clients tell each other, and people, of themselves.
add_compile_definitions(GPL_VERSION="${PROJECT_VERSION}")

option(GPL_STATIC "Link the gpl binary static-pie" ON)
option(GPL_TESTS "Build the unit tests" OFF)
option(GPL_FUZZ "Build the fuzz targets (clang only)" OFF)

# Includes run one way (scripts/check): each layer names the layers below it.
gpl_layer(core FAST)
gpl_layer(posix DEPENDS core)
gpl_layer(raft FAST DEPENDS core)
gpl_layer(wire FAST DEPENDS raft core)
gpl_layer(auth FAST DEPENDS core)
gpl_layer(net DEPENDS auth wire posix core)
gpl_layer(slurm DEPENDS core)
gpl_layer(probe DEPENDS posix core)
gpl_layer(config DEPENDS probe auth posix core)
gpl_layer(artifact FAST DEPENDS posix core)
gpl_layer(transfer FAST DEPENDS artifact wire posix core)
gpl_layer(views DEPENDS artifact wire core)
gpl_layer(python DEPENDS posix core)
gpl_layer(helper DEPENDS config posix core)
gpl_layer(attempt DEPENDS helper config slurm python probe artifact net wire posix core)
gpl_layer(gang DEPENDS slurm net auth wire posix core)
gpl_layer(store FAST DEPENDS raft posix core)
gpl_layer(engine DEPENDS config slurm probe posix core)
gpl_layer(peer DEPENDS views config engine net auth probe attempt transfer artifact store wire raft posix core)
gpl_layer(migrate DEPENDS config attempt probe artifact store wire raft posix core)
gpl_layer(client DEPENDS views config python probe attempt transfer artifact net auth wire posix core)
gpl_layer(cli DEPENDS client migrate config wire posix core)
gpl_layer(jobspec DEPENDS cli client views gang attempt slurm config probe artifact wire posix core)
gpl_layer(bridge DEPENDS jobspec cli client peer views config probe posix core)
gpl_layer(startup DEPENDS jobspec cli client migrate peer attempt helper engine config probe net auth wire posix core)
gpl_layer(doctor DEPENDS cli client peer views attempt config probe posix core)
gpl_layer(web DEPENDS cli client views attempt net posix core)

include(cmake/python_package.cmake)
include(cmake/web_assets.cmake)

# Hashes, keys, compression, XML and HTTP, from static libraries: the binary is to need none.
target_link_libraries(gpl_artifact PUBLIC ${SODIUM} ${ZSTD})
target_link_libraries(gpl_auth PUBLIC ${SODIUM})
target_link_libraries(gpl_probe PUBLIC ${PUGIXML} ${SODIUM})
target_link_libraries(gpl_web PUBLIC ${HTTP_PARSER} ${SODIUM})
cmake_path(GET HTTP_PARSER_HEADER PARENT_PATH http_parser_directory)
target_include_directories(gpl_web SYSTEM PRIVATE "${http_parser_directory}")
# Asio is compiled once, in src/posix/asio.cc. It needs no Boost. Whether there is an aligned_alloc it finds out from
# what was included before it, and so not alike everywhere.
target_compile_definitions(gpl_posix_common PUBLIC ASIO_STANDALONE ASIO_SEPARATE_COMPILATION ASIO_NO_DEPRECATED
  ASIO_DISABLE_STD_ALIGNED_ALLOC)
set_source_files_properties(src/posix/asio.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# msgpack is header-only and throws its own exceptions: src/wire alone includes it.
target_compile_definitions(gpl_wire PRIVATE MSGPACK_NO_BOOST)

add_subdirectory(cmd/gpl)
# Precompiling these headers costs as much as it saves in five compilation units. No layer of a unity build has more.
if(NOT CMAKE_UNITY_BUILD)
  foreach(target gpl_peer gpl_client gpl_jobspec gpl_startup gpl_web gpl_cmd)
    target_precompile_headers(${target} PRIVATE <functional> <memory> include/gpl/wire/client_message.h
      include/gpl/wire/keeper_message.h include/gpl/wire/link_message.h)
  endforeach()
endif()
# By name only: the simulator, the benchmarks, and programs that tests drive.
add_subdirectory(tests/sim EXCLUDE_FROM_ALL)
add_subdirectory(tests/bench EXCLUDE_FROM_ALL)
add_subdirectory(tests/tools EXCLUDE_FROM_ALL)
if(GPL_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(GPL_FUZZ)
  add_subdirectory(tests/fuzz)
  # No fuzz target reaches these, and what guides a fuzzer costs time in every test.
  foreach(target gpl_raft gpl_attempt gpl_gang gpl_peer gpl_client gpl_sim gpl)
    target_compile_options(${target} PRIVATE -fno-sanitize=fuzzer-no-link)
  endforeach()
endif()
add_subdirectory(man)
if(APPLE)
  add_subdirectory(share/launchd)
else()
  add_subdirectory(share/systemd)
endif()
install(FILES share/prometheus/alerts.yml DESTINATION "${CMAKE_INSTALL_DATADIR}/gpl/prometheus")
