#include "startup/remote_install.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "gpl/core/version.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/this_process.h"
#include "startup/cluster_hosts.h"

namespace gpl::startup {
namespace {

constexpr std::size_t max_binary_bytes = std::size_t{1} << 30U;

/// Returns "0.5." for "0.5.1".
std::string_view release_series(std::string_view version) {
  return version.substr(0, version.find('.', version.find('.') + 1) + 1);
}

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

Error install_error(const RemoteInstallation& remote, const std::string& reason) {
  return {Code::io, "cannot install gpl on " + remote.host_name + ": " + reason};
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

bool RemoteInstallation::has_our_protocol() const {
  return release_series(version) == release_series(GPL_VERSION);
}

Error RemoteInstallation::version_error() const {
  return {Code::unsupported,
          host_name + " has gpl " + version + ", but this is gpl " GPL_VERSION ". " +
              (is_older_version(version, GPL_VERSION)
                   ? "Run 'gpl init --upgrade' with all hosts of the cluster, and this one"
                   : "Upgrade gpl on this machine")};
}

bool is_older_version(std::string_view version, std::string_view other) {
  const Result<Version> one = Version::parse(version);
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
    RemoteInstallation other = found;
    other.version = line.substr(0, line.find(' '));
    other.program = line.substr(line.find(' ') + 1);
    if (other.has_our_protocol() != found.has_our_protocol()
            ? other.has_our_protocol()
            : found.program.empty() || is_older_version(found.version, other.version))
      found = std::move(other);
  }
  return found;
}

Result<RemoteInstallation> ensure_installed(const client::SshHost& host,
                                            const std::vector<std::string>& binaries,
                                            const client::Voice& voice) {
  if (const Status usable = check_binaries(binaries); !usable.ok()) return usable.error();
  Result<RemoteInstallation> found = find_installed(host);
  if (!found.ok()) return found;
  const RemoteInstallation& remote = found.value();
  if (remote.has_our_protocol()) return found;
  if (!remote.program.empty() && (inspect_host(remote).value_or({}).has_peer ||
                                  !replaceable_hash(remote).value_or("").empty()))
    return remote.version_error();
  const std::string given = given_binary_for(remote.platform, binaries).value_or("");
  if (given.empty() && remote.platform != own_platform()) return other_platform_error(remote);
  if (const auto absent = host.run(std::string(script_start) +
                                   R"sh(if [ -e "$d/gpl" ]; then echo "$d/gpl is of another )sh"
                                   R"sh(version or does not run. Remove it"; exit 1; fi)sh");
      !absent.ok())
    return install_error(remote, absent.error().message);
  const auto staged = stage_program(remote, given.empty() ? posix::own_program() : given, voice);
  return staged.ok() ? install_staged(staged.value()) : staged;
}

Status check_binaries(const std::vector<std::string>& binaries) {
  const Result<std::string> checked = given_binary_for("", binaries);
  return checked.ok() ? success() : Status(checked.error());
}

Result<std::optional<std::string>> find_replacement(const RemoteInstallation& remote,
                                                    const std::vector<std::string>& binaries) {
  const std::optional<std::string> none;
  const bool is_outdated = is_older_version(remote.version, GPL_VERSION);
  if (!is_outdated && !remote.has_our_protocol()) return remote.version_error();
  const Result<std::string> hash = replaceable_hash(remote);
  if (!hash.ok()) return hash.error();
  if (hash.value().empty() && is_outdated)
    return Error{Code::unsupported, remote.host_name + " has gpl " + remote.version + " as " +
                                        remote.program +
                                        ", which 'gpl init' did not install. Upgrade its package "
                                        "first, and repeat this command"};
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

Result<RemoteInstallation> stage_program(const RemoteInstallation& remote,
                                         const std::string& binary, const client::Voice& voice) {
  const Result<std::string> bytes = read_binary(binary);
  if (!bytes.ok()) return bytes.error();
  const std::string start =
      script_start + ("expected=" + sha256_in_hex(bytes.value())) + R"sh(; n="$d/.gpl.next"; )sh";
  const std::string report = R"sh(echo "${v##* } $n")sh";
  // An interrupted command may have left it, or the home directory may be shared.
  Result<std::string> output = remote.host.run(
      start + R"sh([ "$(hash_of "$n")" = $expected ]; v=$("$n" --version); )sh" + report);
  if (!output.ok()) {
    voice.say("copying gpl (" + format_file_size(bytes.value().size()) + ") to ~/.local/bin on " +
              remote.host.address().host);
    output = remote.host.run(
        start +
            R"sh(mkdir -p "$d"; t=$(mktemp "$d/.gpl.XXXXXX"); clean() { rm -f "$t"; }; )sh"
            R"sh(trap clean EXIT; trap "exit 1" HUP PIPE TERM; cat > "$t"; )sh"
            R"sh([ "$(hash_of "$t")" = $expected ] || )sh"
            R"sh({ echo "the copy has the wrong hash"; exit 1; }; )sh"
            R"sh(chmod 755 "$t"; v=$("$t" --version); )sh"
            R"sh([ "${v%% *}" = gpl ] || { echo "the binary is not gpl"; exit 1; }; )sh"
            R"sh(mv "$t" "$n"; )sh" +
            report,
        bytes.value());
  }
  if (!output.ok()) return install_error(remote, output.error().message);
  const std::string_view line = split(output.value(), '\n').back();
  RemoteInstallation staged = remote;
  staged.version = line.substr(0, line.find(' '));
  staged.program = line.substr(line.find(' ') + 1);
  const bool is_older =
      remote.has_our_protocol() && is_older_version(staged.version, remote.version);
  if (staged.has_our_protocol() && !is_older) return staged;
  discard_staged(staged);
  return install_error(remote, "the binary is gpl " + staged.version + ", but " +
                                   (is_older ? remote.version : GPL_VERSION) + " is needed");
}

void discard_staged(const RemoteInstallation& staged) {
  // A copy that stays is reused or replaced by the next command.
  (void)staged.host.run(shell_words({"rm", "-f", staged.program}));
}

Result<RemoteInstallation> install_staged(RemoteInstallation staged) {
  // The link `replaced` keeps the earlier file for processes on other NFS clients. Another host
  // with the same home directory may have installed the copy already.
  const Result<std::string> output = staged.host.run(
      script_start + ("n=" + shell_words({staged.program})) + R"sh(; r="$HOME/)sh" +
      copy_records_directory +
      R"sh("; record() { { mkdir -p "$r" && ln -f "$d/gpl" "$r/$1"; } 2> /dev/null || :; }; )sh"
      R"sh(if [ -e "$n" ]; then record replaced; mv "$n" "$d/gpl"; record copied; fi; )sh"
      R"sh(echo "$d/gpl")sh");
  if (!output.ok()) return install_error(staged, output.error().message);
  staged.program = split(output.value(), '\n').back();
  return staged;
}

}  // namespace gpl::startup
