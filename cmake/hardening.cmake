# Turns memory errors into crashes. g++ enables none of this by default.
option(GPL_HARDEN "Compile with run-time checks" ON)
if(NOT GPL_HARDEN)
  return()
endif()

add_compile_options(-fstack-protector-strong)
if(APPLE)
  # macOS fortifies its C library by default, and has neither libstdc++ nor ELF.
  return()
endif()
add_compile_definitions(_GLIBCXX_ASSERTIONS)
add_link_options(-Wl,-z,relro,-z,now,-z,noexecstack)
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  # Fortification needs optimization, and hides calls from the sanitizers. Some compilers predefine another level.
  add_compile_options(-fstack-clash-protection -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
endif()
