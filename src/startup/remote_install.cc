#include "startup/remote_install.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/utsname.h>

#include "gpl/core/releases.h"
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

std::string sha256_in_hex(std::string_view bytes) {
  std::string hash(crypto_hash_sha256_BYTES, '\0');
  crypto_hash_sha256(reinterpret_cast<unsigned char*>(hash.data()),
                     reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
  return hex_of_bytes(hash);
}

/// Returns the path of the copy.
Result<std::string> upload_binary(const client::SshHost& host, const client::Voice& voice) {
  const auto binary = posix::read_file_at(AT_FDCWD, posix::own_program(), max_binary_bytes);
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
          R"sh(chmod 755 "$t"; "$t" --version > /dev/null; mv "$t" "$d/gpl"; echo "$d/gpl")sh",
      binary.value());
}

}  // namespace

Result<RemoteInstallation> ensure_installed(const client::SshHost& host, FeatureLevel cluster_level,
                                            const client::Voice& voice) {
  const Result<std::string> report =
      host.run("uname -sm; uname -n; for p in " + std::string(client::remote_gpl_paths) +
               R"(; do if "$p" ssh-relay --peer-id > /dev/null 2>&1; then )"
               R"(v=$("$p" --version); echo "${v##* } $p"; fi; done)");
  if (!report.ok()) return report.error();
  const std::vector<std::string_view> lines = split(report.value(), '\n');
  if (lines.size() < 2)
    return Error{Code::io, "unexpected output of uname: " + in_quotes(report.value())};
  const std::string name(split(lines[1], '.').front());
  for (std::size_t index = 2; index < lines.size(); ++index) {
    const std::string_view line = lines[index];  // VERSION PATH
    const std::size_t space = line.find(' ');
    if (level_of_release(line.substr(0, space)).value_or(cluster_level) >= cluster_level)
      return RemoteInstallation{name, std::string(line.substr(space + 1))};
  }
  if (cluster_level > newest_feature_level)
    return Error{Code::unsupported, "this gpl is too old for the cluster's feature level (" +
                                        std::to_string(cluster_level) +
                                        "). Install the cluster's version here or on " + name};
  if (lines[0] != own_platform())
    return Error{Code::unsupported, name + " runs " + std::string(lines[0]) +
                                        ", but this gpl is built for " + own_platform() +
                                        ". Install a matching gpl in ~/.local/bin there"};
  const Result<std::string> path = upload_binary(host, voice);
  if (!path.ok())
    return Error{Code::io, "cannot install gpl on " + name + ": " + path.error().message};
  return RemoteInstallation{name, std::string(split(path.value(), '\n').back())};
}

}  // namespace gpl::startup
