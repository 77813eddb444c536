#include "startup/remote_install.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "gpl/core/releases.h"
#include "gpl/core/version.h"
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

/// Returns the first of `binaries` for the platform, or "".
Result<std::string> given_binary_for(const std::string& platform,
                                     const std::vector<std::string>& binaries) {
  std::string found;
  for (const std::string& path : binaries) {
    const Result<std::string> own = platform_of_binary(path);
    if (!own.ok()) return own.error();
    if (found.empty() && own.value() == platform) found = path;
  }
  return found;
}

Error other_platform_error(const RemoteInstallation& remote) {
  return {Code::unsupported, remote.host_name + " runs " + remote.platform +
                                 ", but this gpl is built for " + own_platform() +
                                 ". Pass a matching gpl with --binary FILE, or install one "
                                 "in ~/.local/bin there. To get one, run scripts/build in "
                                 "gpl's source on such a machine, which creates build/gpl"};
}

constexpr const char* script_start =
    R"sh(set -e; d="$HOME/.local/bin"; )sh"
    R"sh(hash_of() { h=$(sha256sum < "$1" 2> /dev/null || shasum -a 256 < "$1"); )sh"
    R"sh(echo "${h%% *}"; }; )sh";

/// Returns the hash of the host's gpl, or "" if that is not the regular file ~/.local/bin/gpl.
Result<std::string> replaceable_hash(const RemoteInstallation& remote) {
  return remote.host.run(script_start + ("p=" + shell_words({remote.program})) +
                         R"sh(; if [ -L "$d/gpl" ]; then :; )sh"
                         R"sh(elif [ "$p" -ef "$d/gpl" ]; then hash_of "$p"; fi)sh");
}

/// Copies the binary to ~/.local/bin/gpl, and updates `remote`. `first` is shell text that runs
/// before the transfer, and `last` before the rename, with the copy's version in $v.
Status upload_binary(RemoteInstallation& remote, const std::string& binary,
                     const std::string& first, const std::string& last,
                     const client::Voice& voice) {
  voice.say("copying gpl (" + format_file_size(binary.size()) + ") to ~/.local/bin on " +
            remote.host.address().host);
  const Result<std::string> output = remote.host.run(
      script_start + first + "expected=" + sha256_in_hex(binary) + R"sh(; r="$HOME/)sh" +
          copy_records_directory +
          R"sh("; record() { { mkdir -p "$r" && ln -f "$d/gpl" "$r/$1"; } 2> /dev/null || :; }; )sh"
          R"sh(mkdir -p "$d"; t=$(mktemp "$d/.gpl.XXXXXX"); clean() { rm -f "$t"; }; )sh"
          R"sh(trap clean EXIT; trap "exit 1" HUP PIPE TERM; cat > "$t"; )sh"
          R"sh([ "$(hash_of "$t")" = $expected ] || )sh"
          R"sh({ echo "the copy has the wrong hash"; exit 1; }; )sh"
          R"sh(chmod 755 "$t"; v=$("$t" --version); )sh"
          R"sh([ "${v%% *}" = gpl ] || { echo "the binary is not gpl"; exit 1; }; v=${v##* }; )sh" +
          last + R"sh(mv "$t" "$d/gpl"; record copied; echo "$v $d/gpl")sh",
      binary);
  if (!output.ok())
    return Error{Code::io,
                 "cannot install gpl on " + remote.host_name + ": " + output.error().message};
  const std::string_view line = split(output.value(), '\n').back();
  remote.version = line.substr(0, line.find(' '));
  remote.program = line.substr(line.find(' ') + 1);
  return success();
}

Result<std::string> read_binary(const std::string& path) {
  return posix::read_file_at(AT_FDCWD, path, max_binary_bytes);
}

}  // namespace

bool RemoteInstallation::start_service(const client::Voice& voice) const {
  const Result<std::string> output = run("__service start");
  if (!output.ok()) return false;
  for (const std::string_view line : split(output.value(), '\n'))
    if (line.starts_with("gpl: warning: ")) voice.complain(attributed(std::string(line)));
  return true;
}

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

bool RemoteInstallation::supports_links() const { return !is_older_version(version, "0.4.0"); }

bool is_older_version(std::string_view version, std::string_view other) {
  const Result<Version> one = Version::parse(version.empty() ? "0.1.0" : version);
  const Result<Version> another = Version::parse(other);
  return one.ok() && another.ok() && one.value() < another.value();
}

Result<RemoteInstallation> find_installed(const client::SshHost& host) {
  const Result<std::string> report =
      host.run("uname -sm; uname -n; for p in " + std::string(client::remote_gpl_paths) +
               R"(; do if "$p" ssh-relay --peer-id > /dev/null 2>&1; then )"
               R"(v=$("$p" --version); echo "${v##* } $p"; fi; done)");
  if (!report.ok()) return report.error();
  const std::vector<std::string_view> lines = split(report.value(), '\n');
  if (lines.size() < 2)
    return Error{Code::io, "unexpected output of uname: " + in_quotes(report.value())};
  RemoteInstallation found{host, std::string(split(lines[1], '.').front()), std::string(lines[0]),
                           "", ""};
  for (std::size_t index = 2; index < lines.size(); ++index) {
    const std::string_view line = lines[index];  // VERSION PATH
    const std::string_view version = line.substr(0, line.find(' '));
    if (!found.program.empty() && !is_older_version(found.version, version)) continue;
    found.version = version;
    found.program = line.substr(line.find(' ') + 1);
  }
  return found;
}

Result<RemoteInstallation> ensure_installed(const client::SshHost& host, FeatureLevel cluster_level,
                                            const std::vector<std::string>& binaries,
                                            const client::Voice& voice) {
  if (const auto checked = given_binary_for("", binaries); !checked.ok()) return checked.error();
  Result<RemoteInstallation> found = find_installed(host);
  if (!found.ok()) return found;
  RemoteInstallation& remote = found.value();
  if (!remote.program.empty() &&
      level_of_release(remote.version).value_or(cluster_level) >= cluster_level)
    return found;
  const std::string given = given_binary_for(remote.platform, binaries).value_or("");
  if (given.empty() && cluster_level > newest_feature_level)
    return Error{Code::unsupported, "this gpl is too old for the cluster's feature level (" +
                                        std::to_string(cluster_level) +
                                        "). Install the cluster's version here or on " +
                                        remote.host_name};
  if (given.empty() && remote.platform != own_platform()) return other_platform_error(remote);
  const Result<std::string> binary = read_binary(given.empty() ? posix::own_program() : given);
  if (!binary.ok()) return binary.error();
  const Status copied =
      upload_binary(remote, binary.value(),
                    R"sh(if [ -e "$d/gpl" ]; then echo "$d/gpl is too old or does not run. )sh"
                    R"sh(Upgrade or remove it"; exit 1; fi; )sh",
                    "", voice);
  return copied.ok() ? found : copied.error();
}

Result<std::optional<std::string>> find_replacement(const RemoteInstallation& remote,
                                                    const std::vector<std::string>& binaries) {
  const std::optional<std::string> none;
  const bool is_outdated = is_older_version(remote.version, GPL_VERSION);
  const Result<std::string> hash = replaceable_hash(remote);
  if (!hash.ok()) return hash.error();
  if (hash.value().empty() && is_outdated)
    return Error{Code::unsupported, remote.host_name + " has gpl " + remote.version + " as " +
                                        remote.program +
                                        ", which 'gpl init' did not install. Upgrade it in the way "
                                        "that it was installed, and repeat this command"};
  if (hash.value().empty()) return none;
  Result<std::string> path = given_binary_for(remote.platform, binaries);
  if (!path.ok()) return path.error();
  if (path.value().empty()) {
    const bool fits = remote.platform == own_platform();
    if (!fits && is_outdated) return other_platform_error(remote);
    if (!fits || is_older_version(GPL_VERSION, remote.version)) return none;
    path = posix::own_program();
  }
  const Result<std::string> binary = read_binary(path.value());
  if (!binary.ok()) return binary.error();
  return sha256_in_hex(binary.value()) == hash.value() ? none : std::optional(path.value());
}

Status replace_program(RemoteInstallation& remote, const std::string& binary,
                       const client::Voice& voice) {
  const Result<std::string> bytes = read_binary(binary);
  if (!bytes.ok()) return bytes.error();
  // Another host with the same home directory may have received it meanwhile.
  if (replaceable_hash(remote).value_or("") == sha256_in_hex(bytes.value())) {
    const Result<RemoteInstallation> current = find_installed(remote.host);
    if (current.ok()) remote = current.value();
    return current.ok() ? success() : Status(current.error());
  }
  // The link keeps the earlier file for processes on other NFS clients.
  return upload_binary(
      remote, bytes.value(), "",
      "w=" + shell_words({remote.version}) +
          R"sh(; o=$({ echo "$v"; echo "$w"; } | sort -t . -k 1,1n -k 2,2n -k 3,3n | head -n 1); )sh"
          R"sh([ "$o" = "$w" ] || { echo "the binary is gpl $v, which is older than $w"; exit 1; }; )sh"
          R"sh(record replaced; )sh",
      voice);
}

}  // namespace gpl::startup
