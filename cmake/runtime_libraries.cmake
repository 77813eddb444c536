# Checks the compiler. On Linux, it pairs the system's C library with GCC 16's C++ library.
set(minimum_version 16)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(minimum_version 22)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "AppleClang")
  set(minimum_version 17)
elseif(CMAKE_CROSSCOMPILING)
  # Some mirrors of conda-forge have no newer cross compiler.
  set(minimum_version 15)
endif()
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS minimum_version)
  message(FATAL_ERROR "${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}, but gpl needs "
                      "${minimum_version} or newer. Name a newer compiler in CXX, and run cmake with --fresh. "
                      "On Linux, scripts/build finds or installs GCC 16 if CXX is not set.")
endif()
message(STATUS "gpl is compiled with ${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION} and CMake ${CMAKE_VERSION}")
set(GPL_CHECKED_COMPILER "${CMAKE_CXX_COMPILER}" CACHE INTERNAL "scripts/build reads this")
if(APPLE)
  return()
endif()

# gpl_query_gcc(VARIABLE PROGRAM OPTION)
function(gpl_query_gcc variable program option)
  execute_process(COMMAND "${program}" ${option} OUTPUT_VARIABLE output OUTPUT_STRIP_TRAILING_WHITESPACE
                  COMMAND_ERROR_IS_FATAL ANY)
  set(${variable} "${output}" PARENT_SCOPE)
endfunction()

# A program with the property GPL_STATIC_PIE loads no library. The others load the C library, but not the system's
# libstdc++.so, which may be older than the compiler's. After -static-libstdc++, g++ links the C library dynamically
# even with -static-pie.
add_link_options("$<IF:$<BOOL:$<TARGET_PROPERTY:GPL_STATIC_PIE>>,-static-pie,-static-libstdc++>" -static-libgcc)

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  if(NOT GPL_GCC)
    message(FATAL_ERROR "clang needs the C++ library of GCC 16, which is not on PATH. scripts/build installs it.")
  endif()
  gpl_query_gcc(libgcc "${GPL_GCC}" -print-libgcc-file-name)
  file(REAL_PATH "${libgcc}" libgcc)
  cmake_path(GET libgcc PARENT_PATH gcc_directory)
  add_compile_options("--gcc-install-dir=${gcc_directory}")
  add_link_options("--gcc-install-dir=${gcc_directory}")
  return()
endif()

# conda-forge's GCC has its own C library, but Debian's static libraries need the one that they were built with.
gpl_query_gcc(gcc_target "${CMAKE_CXX_COMPILER}" -dumpmachine)
if(gcc_target MATCHES "-conda-")
  string(REPLACE "-conda-" "-" CMAKE_LIBRARY_ARCHITECTURE "${gcc_target}")
  set(root "${GPL_SYSTEM_ROOT}")
  add_compile_options("--sysroot=${root}/" "-isystem${root}/usr/include/${CMAKE_LIBRARY_ARCHITECTURE}")
  # Its own specs add an RPATH, with which a static-pie program crashes at its start.
  gpl_query_gcc(builtin_specs "${CMAKE_CXX_COMPILER}" -print-file-name=builtin.specs)
  add_link_options("--sysroot=${root}/" "-specs=${builtin_specs}" "-B${root}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}"
                   "-B${root}/usr/lib64")
  # Its C++ library refers to these weakly, as it had to before glibc 2.34. A weak reference takes nothing from
  # libc.a, so threads and locks would fail in a static program.
  add_link_options(LINKER:-u,__pthread_key_create,-u,sched_yield)
  foreach(name cond_broadcast cond_destroy cond_signal cond_wait create detach getspecific join key_create key_delete
               mutex_lock mutex_unlock once rwlock_rdlock rwlock_unlock rwlock_wrlock setspecific sigmask)
    add_link_options(LINKER:-u,pthread_${name})
  endforeach()
endif()
