#include "startup/remote_install.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <map>

#include "gpl/core/releases.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/this_process.h"

namespace gpl::startup {
namespace {

constexpr std::size_t max_binary_bytes = std::size_t{1} << 30U;

std::string own_platform() {
  utsname names{};
  ::uname(&names);
  return std::string(names.sysname) + " " + names.machine;
}

/// Reads an ELF or Mach-O header, and returns the platform as `uname -sm` prints it.
Result<std::string> platform_of_binary(const std::string& path) {
  const posix::Fd file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  std::string header(20, '\0');
  if (!file.valid() || ::pread(file.get(), header.data(), header.size(), 0) < 0)
    return Error{Code::invalid, posix::io_error("--binary: cannot read " + path).message};
  if (header.starts_with("\177ELF") && header[18] == '\x3e') return std::string("Linux x86_64");
  if (header.starts_with("\177ELF") && header[18] == '\xb7') return std::string("Linux aarch64");
  if (header.starts_with("\xcf\xfa\xed\xfe\x07")) return std::string("Darwin x86_64");
  if (header.starts_with("\xcf\xfa\xed\xfe\x0c")) return std::string("Darwin arm64");
  return Error{Code::invalid, "--binary: " + path +
                                  " is not a Linux or macOS program for x86-64 or ARM64. If it is "
                                  "a package, unpack it and name the file gpl"};
}

std::string sha256_in_hex(std::string_view bytes) {
  std::string hash(crypto_hash_sha256_BYTES, '\0');
  crypto_hash_sha256(reinterpret_cast<unsigned char*>(hash.data()),
                     reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
  return hex_of_bytes(hash);
}

/// Returns the path of the copy.
Result<std::string> upload_binary(const client::SshHost& host, const std::string& path,
                                  const client::Voice& voice) {
  const auto binary = posix::read_file_at(AT_FDCWD, path, max_binary_bytes);
  if (!binary.ok()) return binary.error();
  voice.say("copying gpl (" + format_file_size(binary.value().size()) + ") to ~/.local/bin on " +
            host.address().host);
  return host.run(
      "expected=" + sha256_in_hex(binary.value()) +
          R"sh(; set -e; d="$HOME/.local/bin"; )sh"
          R"sh(if [ -e "$d/gpl" ]; then echo "$d/gpl is too old or does not run. )sh"
          R"sh(Upgrade or remove it"; exit 1; fi; )sh"
          R"sh(mkdir -p "$d"; t=$(mktemp "$d/.gpl.XXXXXX"); clean() { rm -f "$t"; }; )sh"
          R"sh(trap clean EXIT; trap "exit 1" HUP PIPE TERM; cat > "$t"; )sh"
          R"sh(h=$(sha256sum < "$t" 2> /dev/null || shasum -a 256 < "$t"); )sh"
          R"sh([ "${h%% *}" = $expected ] || { echo "the copy has the wrong hash"; exit 1; }; )sh"
          R"sh(chmod 755 "$t"; v=$("$t" --version); )sh"
          R"sh([ "${v%% *}" = gpl ] || { echo "the binary is not gpl"; exit 1; }; )sh"
          R"sh(mv "$t" "$d/gpl"; echo "$d/gpl")sh",
      binary.value());
}

}  // namespace

std::string RemoteInstallation::attributed(const std::string& output) const {
  std::vector<std::string> lines;
  for (const std::string_view line : split(output, '\n')) {
    TextCursor cursor(line);
    cursor.take("gpl: ");
    lines.push_back(host_name + ": " + std::string(cursor.rest()));
  }
  return joined(lines, "\n");
}

Result<std::string> RemoteInstallation::run(const std::string& arguments,
                                            std::string_view input) const {
  Result<std::string> output =
      host.run("unset GPL_PEERS; " + shell_words({program}) + " " + arguments, input);
  return output.ok() ? output : Error{Code::io, attributed(output.error().message)};
}

Result<RemoteInstallation> ensure_installed(const client::SshHost& host, FeatureLevel cluster_level,
                                            const std::vector<std::string>& binaries,
                                            const client::Voice& voice) {
  std::map<std::string, std::string, std::less<>> by_platform;
  for (const std::string& path : binaries) {
    const Result<std::string> platform = platform_of_binary(path);
    if (!platform.ok()) return platform.error();
    by_platform.try_emplace(platform.value(), path);
  }
  const Result<std::string> report =
      host.run("uname -sm; uname -n; for p in " + std::string(client::remote_gpl_paths) +
               R"(; do if "$p" ssh-relay --peer-id > /dev/null 2>&1; then )"
               R"(v=$("$p" --version); echo "${v##* } $p"; fi; done)");
  if (!report.ok()) return report.error();
  const std::vector<std::string_view> lines = split(report.value(), '\n');
  if (lines.size() < 2)
    return Error{Code::io, "unexpected output of uname: " + in_quotes(report.value())};
  const std::string name(split(lines[1], '.').front());
  std::map<FeatureLevel, std::string> installed;
  for (std::size_t index = 2; index < lines.size(); ++index) {
    const std::string_view line = lines[index];  // VERSION PATH
    const std::size_t space = line.find(' ');
    installed.try_emplace(level_of_release(line.substr(0, space))
                              .value_or(std::max(cluster_level, newest_feature_level)),
                          line.substr(space + 1));
  }
  if (!installed.empty() && installed.rbegin()->first >= cluster_level)
    return RemoteInstallation{host, name, installed.rbegin()->second};
  const auto given = by_platform.find(lines[0]);
  const bool uses_own = given == by_platform.end();
  if (uses_own && cluster_level > newest_feature_level)
    return Error{Code::unsupported, "this gpl is too old for the cluster's feature level (" +
                                        std::to_string(cluster_level) +
                                        "). Install the cluster's version here or on " + name};
  if (uses_own && lines[0] != own_platform())
    return Error{Code::unsupported, name + " runs " + std::string(lines[0]) +
                                        ", but this gpl is built for " + own_platform() +
                                        ". Pass a matching gpl with --binary FILE, or install one "
                                        "in ~/.local/bin there. To get one, run scripts/build in "
                                        "gpl's source on such a machine, which creates build/gpl"};
  const Result<std::string> path =
      upload_binary(host, uses_own ? posix::own_program() : given->second, voice);
  if (!path.ok())
    return Error{Code::io, "cannot install gpl on " + name + ": " + path.error().message};
  return RemoteInstallation{host, name, std::string(split(path.value(), '\n').back())};
}

}  // namespace gpl::startup
