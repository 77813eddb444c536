# shellcheck shell=bash
# Sourced by scripts/build: prepares the compiler and the libraries in build-macos for cmake/cross_macos.cmake.
. scripts/packages.sh

# write_zig_wrappers ZIG: CMake needs one program for each tool, and zig has subcommands.
write_zig_wrappers() {
  local tool script
  mkdir -p build-macos/toolchain
  for tool in cc c++ ar ranlib; do
    printf -v script '#!/usr/bin/env bash\nexec %q %s' "$1" "$tool"
    case $tool in cc | c++) script+=' -target aarch64-macos.13.0' ;; esac
    echo "$script \"\$@\"" >"build-macos/toolchain/$tool"
    chmod +x "build-macos/toolchain/$tool"
  done
}

# build_macos_libraries ZIG DIRECTORY: replaces DIRECTORY with the headers, the static libraries and zig's notices.
build_macos_libraries() (
  set -e
  local directory=$2 work runtime
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  unpack_sources "$work/sources" "${static_library_packages[@]}"
  rm -rf "$directory"
  mkdir -p "$directory"/{include,notices}
  cp "$work/sources/warnings" "$directory"
  # /usr/include itself would expose the headers of glibc.
  dpkg-query -L "${header_library_packages[@]}" "${static_library_packages[@]}" | grep -E '^/usr/include/[^/]+$' |
    xargs ln -s -t "$directory/include"
  for runtime in libcxx libcxxabi; do
    cp "$("$1" env | sed -n 's/.*lib_dir = "\(.*\)",/\1/p')/$runtime/LICENSE.TXT" "$directory/notices/$runtime"
  done
  echo "scripts/build: compiling the libraries for macOS" >&2
  {
    cmake -S cmake/libraries -B "$work/build" -G Ninja --toolchain "$PWD/cmake/cross_macos.cmake" \
      --install-prefix "$directory" -DCMAKE_BUILD_TYPE=Release -DSOURCES="$work/sources" &&
      cmake --build "$work/build" --target install
  } >"$work/log" 2>&1 || { cat "$work/log" >&2; exit 1; }
)

# prepare_macos_cross_build: rebuilds the libraries only after zig, the host's packages or their build rules change.
prepare_macos_cross_build() {
  local zig inputs directory=$PWD/build-macos/libraries
  command -v apt-get >/dev/null || { echo "scripts/build: the preset macos needs Debian" >&2; return 1; }
  PATH=$(scripts/toolchain zig)
  zig=$(realpath -s "$(command -v zig)")
  write_zig_wrappers "$zig"
  inputs=$("$zig" version
    dpkg-query -W "${header_library_packages[@]}" "${static_library_packages[@]}"
    sha256sum build-macos/toolchain/cc cmake/cross_macos.cmake cmake/libraries/CMakeLists.txt)
  if [ "$inputs" != "$(cat "$directory/inputs" 2>/dev/null)" ]; then
    build_macos_libraries "$zig" "$directory"
    echo "$inputs" >"$directory/inputs"
  fi
  cat "$directory/warnings" >&2
}
