# shellcheck shell=bash
# Sourced by the scripts that need Debian packages.

package_installer=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/install-packages

header_library_packages=(libasio-dev libcli11-dev libtomlplusplus-dev nlohmann-json3-dev libmsgpack-cxx-dev
  libxxhash-dev libprotozero-dev libutfcpp-dev)
static_library_packages=(libsodium-dev libzstd-dev libpugixml-dev libhttp-parser-dev libutf8proc-dev)

# build_packages PRESET...: prints the packages that these presets of scripts/build need, one on each line.
build_packages() {
  local preset
  # scripts/toolchain provides the compiler and CMake. Debian's older CMake serves the user's `cmake --install`.
  printf '%s\n' libc6-dev binutils cmake ninja-build "${header_library_packages[@]}" "${static_library_packages[@]}" \
    libjs-chart.js scdoc ccache
  for preset in "$@"; do
    case $preset in unit | dev | debug | asan) printf '%s\n' doctest-dev librapidcheck-dev ;; esac
    case $preset in asan | asan-gpl | tsan) printf '%s\n' clang-22 lld-22 llvm-22 libclang-rt-22-dev ;; esac
    [ "$preset" != dev ] || echo lld-22
    [ "$preset" != macos ] || printf '%s\n' dpkg-dev python3-pip
    # Installing qemu-user-static would register binfmt handlers for the whole machine. qemu-user does not.
    [ "$preset" != aarch64 ] || command -v qemu-aarch64-static >/dev/null || echo qemu-user
  done
}

# need_packages PACKAGE...: installs the packages that are missing, and prints their names.
need_packages() {
  local missing=() package sudo=()
  if ! command -v dpkg-query >/dev/null; then
    echo "packages: this system is not Debian. Make sure that the equivalents of these are installed: $*" >&2
    return 0
  fi
  for package in $(printf '%s\n' "$@" | sort -u); do
    dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q '^install ok installed$' || missing+=("$package")
  done
  [ ${#missing[@]} -gt 0 ] || return 0
  if [ "$(id -u)" != 0 ]; then
    command -v sudo >/dev/null || { echo "packages: missing: ${missing[*]}; install them as root (there is no sudo)" >&2; return 1; }
    sudo=(sudo)
  fi
  echo "packages: installing ${missing[*]}" >&2
  "${sudo[@]}" bash "$package_installer" "${missing[@]}" >&2
}

# configure_private_apt ARCHITECTURE: writes an apt.conf that keeps apt's state in the current directory, and creates
# the directory debs for downloads.
configure_private_apt() {
  mkdir -p lists/partial cache debs
  touch status
  # As root, apt downloads as the user _apt.
  chmod 755 . lists
  [ "$(id -u)" != 0 ] || chown _apt debs
  # The update hooks would refresh the host's caches.
  cat >apt.conf <<EOF
#clear APT::Architectures;
#clear APT::Update;
APT { Architecture "$1"; Architectures { "$1"; }; };
Dir { State::Lists "$PWD/lists"; State::status "$PWD/status"; Cache "$PWD/cache"; };
Acquire::Languages "none";
EOF
}

# unpack_packages ARCHITECTURE DIRECTORY PACKAGE...: replaces DIRECTORY with the files of another architecture's
# packages. It does so again only after the host's versions of these packages change. apt works in a temporary
# directory, so this needs neither root nor `dpkg --add-architecture`.
unpack_packages() (
  set -e
  local architecture=$1 directory versions work deb
  directory=$(realpath -m "$2")
  shift 2
  command -v apt-get >/dev/null || { echo "packages: downloading $architecture packages needs Debian" >&2; exit 1; }
  versions=$(dpkg-query -W "$@")
  [ "$versions" != "$(cat "$directory/host-versions" 2>/dev/null)" ] || exit 0
  echo "packages: downloading $* for $architecture" >&2
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  cd "$work" || exit
  configure_private_apt "$architecture"
  apt-get -c apt.conf -qq update >&2 || echo "packages: apt-get update failed; trying with the lists that it fetched" >&2
  if ! env -C debs apt-get -c "$work/apt.conf" -qq download "$@" >&2; then
    echo "packages: cannot download $*. Check that apt's sources offer $architecture" >&2
    exit 1
  fi
  rm -rf "$directory"
  mkdir -p "$directory"
  # Current timestamps make the build link again.
  for deb in debs/*.deb; do dpkg-deb --fsys-tarfile "$deb" | tar -C "$directory" --touch -xf -; done
  echo "$versions" >"$directory/host-versions"
)

# unpack_sources DIRECTORY PACKAGE...: unpacks the source of each installed package, with Debian's patches, into
# DIRECTORY/SOURCE_NAME. If a mirror lacks the files of the newest version, it takes an older one and records that in
# DIRECTORY/warnings. It needs neither root nor deb-src entries.
unpack_sources() (
  set -e
  local directory work name versions version
  directory=$(realpath -m "$1")
  shift
  echo "packages: downloading the sources of $*" >&2
  mkdir -p "$directory"
  : >"$directory/warnings"
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  cd "$work" || exit
  configure_private_apt "$(dpkg --print-architecture)"
  apt-get -c apt.conf -qq update >&2 || true
  # shellcheck disable=SC2016 # apt expands these.
  apt-get -c apt.conf indextargets --format 'deb-src $(REPO_URI) $(RELEASE) $(COMPONENT)' 'Origin: Debian' |
    sort -u >sources.list
  echo "Dir::Etc { SourceList \"$work/sources.list\"; SourceParts \"/dev/null\"; };" >>apt.conf
  apt-get -c apt.conf -qq update >&2 || echo "packages: apt-get update failed; trying with the lists that it fetched" >&2
  for name in $(dpkg-query -W -f '${source:Package}\n' "$@" | sort -u); do
    mapfile -t versions < <(apt-cache -c apt.conf showsrc --only-source "$name" | sed -n 's/^Version: //p' | sort -urV)
    for version in "${versions[@]}"; do
      download_source "$name=$version" 2>>log || continue
      dpkg-source -x debs/*.dsc "$directory/$name" >>log 2>&1 || break
      [ "$version" = "${versions[0]}" ] || echo "packages: warning: $name $version may lack security fixes." \
        "The source of ${versions[0]} could not be downloaded" >>"$directory/warnings"
      continue 2
    done
    [ ! -f log ] || cat log >&2
    echo "packages: cannot get the source of $name. Check that apt's mirror offers Debian's source packages" >&2
    exit 1
  done
)

# download_source NAME=VERSION: tries each entry of sources.list, because apt tries only the first that has the version.
download_source() {
  local entry
  while read -r entry; do
    echo "$entry" >entry.list
    rm -f debs/*
    env -C debs apt-get -c "$PWD/apt.conf" -o "Dir::Etc::SourceList=$PWD/entry.list" -qq \
      source --download-only --only-source "$1" >&2 </dev/null && return
  done <sources.list
  return 1
}
