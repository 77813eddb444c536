# shellcheck shell=bash
# Sourced by scripts/build on a Mac. It must work with bash 3.2 and BSD tools.

# need_formulae FORMULA...: installs the formulae that are missing.
need_formulae() {
  local installed formula missing=()
  installed=$(brew list --formula -1)
  for formula in "$@"; do
    grep -qxF "$formula" <<<"$installed" || missing+=("$formula")
  done
  [ ${#missing[@]} -gt 0 ] || return 0
  echo "packages: installing ${missing[*]}" >&2
  brew install --formula "${missing[@]}" >&2
}

# unpack_verified ARCHIVE SHA256: unpacks into the current directory. Deletes an archive with another checksum.
unpack_verified() {
  if [ "$(shasum -a 256 "$1" | cut -d ' ' -f 1)" != "$2" ]; then
    rm -f "$1"
    echo "scripts/build: $PWD/$1 had the wrong checksum and was deleted. Run the command again" >&2
    return 1
  fi
  tar -xzf "$1"
}

# Homebrew has disabled its formula for http-parser.
install_http_parser() {
  local name=http-parser-2.9.4
  [ -f $name.tar.gz ] ||
    curl -fsSL -o $name.tar.gz https://github.com/nodejs/http-parser/archive/refs/tags/v2.9.4.tar.gz
  unpack_verified $name.tar.gz 467b9e30fd0979ee301065e70f637d525c28193449e1b13fbcb1b1fab3ad224f
  cp $name/http_parser.h include
  cc -O2 -DHTTP_PARSER_STRICT=0 -c $name/http_parser.c -o $name/http_parser.o
  ar rcs lib/libhttp_parser.a $name/http_parser.o
}

# Chart.js is distributed through npm.
install_chart_js() {
  if [ ! -f chart.js-3.9.1.tgz ]; then
    command -v npm >/dev/null || need_formulae node
    npm pack --loglevel=error chart.js@3.9.1 >/dev/null
  fi
  unpack_verified chart.js-3.9.1.tgz 111e0751796f087a51e94dfed910ccfb1278fd30e584a6e48514dba9ae7e72c6
  mkdir -p chart.js
  cp package/dist/chart.min.js chart.js
}

# prepare_homebrew_build DIRECTORY: installs the dependencies. Those without a formula go into DIRECTORY.
prepare_homebrew_build() (
  set -e
  command -v brew >/dev/null || { echo "scripts/build: on macOS, install Homebrew first: https://brew.sh" >&2; exit 1; }
  need_formulae cmake ninja scdoc asio cli11 tomlplusplus nlohmann-json msgpack-cxx xxhash libsodium zstd pugixml \
    utf8proc utf8cpp protozero
  mkdir -p "$1/include" "$1/lib"
  cd "$1" || exit
  [ -f lib/libhttp_parser.a ] || install_http_parser
  [ -f chart.js/chart.min.js ] || install_chart_js
)
