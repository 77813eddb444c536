# The toolchain file of `scripts/build aarch64`, for conda-forge's cross compiler.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
# CMake looks for the compiler's binutils beside it, and so needs the target of the link on PATH.
find_program(cross_compiler aarch64-conda-linux-gnu-g++ NO_CACHE REQUIRED)
file(REAL_PATH "${cross_compiler}" CMAKE_CXX_COMPILER)

# scripts/build unpacks Debian's arm64 libraries here, including glibc. Header-only libraries are the same for every
# architecture, so the compiler reads those in /usr/include.
set(GPL_SYSTEM_ROOT "${CMAKE_BINARY_DIR}/libraries")
add_compile_options(-idirafter/usr/include)
set(CMAKE_FIND_ROOT_PATH "${GPL_SYSTEM_ROOT}")
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)

# The build runs gpl to generate the shell completions.
find_program(CMAKE_CROSSCOMPILING_EMULATOR NAMES qemu-aarch64-static qemu-aarch64 REQUIRED)
