#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/result.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {

/// The headers of a METADATA, PKG-INFO or WHEEL file (core metadata specification; RFC 822 form):
/// what stands before the first empty line.
struct MetadataHeaders {
  /// In order, the names in lower case, the values trimmed, folded lines joined by a space.
  std::vector<std::pair<std::string, std::string>> fields;

  /// The first value of `name` (in lower case), nullptr without one: what Python's email parser
  /// and so importlib.metadata answer.
  const std::string* first(std::string_view name) const;
};

/// Takes any bytes: a byte order mark, CR, LF and CRLF line ends, names in any case, values in any
/// encoding. A line that is no header ends them, as in Python's email parser.
MetadataHeaders parse_metadata_headers(std::string_view text);

/// What an installed distribution's metadata says of itself.
struct PackageMetadata {
  std::string name;     ///< as written
  std::string version;  ///< as written; printable ASCII, but not necessarily PEP 440
};

/// Code::invalid when the name or version is missing, or is no name (PEP 508) or no printable text;
/// the message is a clause such as "has no Version".
Result<PackageMetadata> package_metadata(const MetadataHeaders& headers);

/// No more of a metadata file than this is ever read: its headers are a few KiB.
inline constexpr std::size_t max_metadata_bytes = std::size_t{64} << 10;

/// The headers of the file `path`, relative to the folder `at`. Code::not_found when there is no
/// such file, else Code::io or Code::denied; the message is the system's words alone.
Result<MetadataHeaders> read_metadata_headers(int at, const std::string& path);

inline constexpr std::size_t max_direct_url_bytes = std::size_t{64} << 10;

/// Where a distribution was installed from (direct_url.json, PEP 610).
struct DirectUrl {
  bool editable = false;
  std::string folder;  ///< of a file: URL, its path, percent signs decoded; "" for any other
  friend bool operator==(const DirectUrl&, const DirectUrl&) = default;
};

/// Any text gets an answer: what is not such a JSON object says nothing.
DirectUrl parse_direct_url(std::string_view text);

/// A package that conda has installed.
struct CondaRecord {
  std::string name;
  std::string version;
  std::string build;  ///< "py3.11_cuda12.1_cudnn8.9.2_0"
  friend bool operator==(const CondaRecord&, const CondaRecord&) = default;
};

/// From the name of its file, NAME-VERSION-BUILD.json: neither version nor build has a dash. Conda
/// calls an environment corrupt when the text within says anything else, so that it need not be
/// read. Nothing when it is no such name.
std::optional<CondaRecord> parse_conda_record(std::string_view file_name);

/// All records of the environment `prefix`; none when conda did not make it.
std::vector<CondaRecord> conda_records(const SystemRoot& root, const std::string& prefix);

/// A path file is never larger, nor are more of its lines followed: what is, is something else.
inline constexpr std::size_t max_path_file_bytes = std::size_t{256} << 10;
inline constexpr std::size_t max_path_file_lines = 256;

/// The folders that a NAME.pth file adds to sys.path, as written (Python's site module): a line
/// each, without comments and without the `import` lines, which are code and are never run. Lines
/// with a NUL are left out.
std::vector<std::string> pth_folders(std::string_view text);

/// The source folder that a NAME.egg-link file names: its first line. "" when there is none.
std::string egg_link_folder(std::string_view text);

/// One installed distribution, as its metadata says.
struct Distribution {
  std::string name;     ///< PEP 503 normalised
  std::string version;  ///< as written
  std::string site;     ///< the folder of sys.path that it was found in
  std::string record;   ///< its entry there: "torch-2.4.0.dist-info"
  bool editable = false;
  std::string source;          ///< an editable's source folder; "" unknown
  bool read_from_name = false; /**< a zipped egg: only its file name was read */
  friend bool operator==(const Distribution&, const Distribution&) = default;
};

/// What one folder of sys.path holds.
struct SitePackages {
  std::vector<Distribution> distributions;  ///< by the name of their entry
  std::vector<std::string> added;           ///< folders that its .pth files put on sys.path
  std::vector<std::string> problems;        ///< for people
};

/// Reads the metadata headers of every distribution in `folder`: NAME.dist-info, NAME.egg-info (a
/// folder or a file), NAME.egg (a folder; of a zipped one the file name), NAME.egg-link. The Name
/// and Version in the metadata count, not those of the entry, which tools write in many spellings.
/// Whatever cannot be read is a problem and hides nothing else. Leftovers of an interrupted
/// uninstall ("~orch") are no distributions, as for pip; nor is an entry without metadata, which is
/// a problem unless a whole one of that name stands beside it.
///
/// Two of one name are both given: see framework_builds.
SitePackages read_site_packages(const SystemRoot& root, const std::string& folder);

/// Whether an entry's name without its ending ("onnxruntime_gpu-1.17.1") can be that of the
/// distribution `normalised_name`: it is that name, alone or with a version after it.
bool is_entry_of(std::string_view stem, std::string_view normalised_name);

/// What Python finds along sys.path.
struct InstalledPackages {
  std::vector<Distribution> distributions;  ///< in the order of sys.path
  std::vector<std::string> problems;        ///< for people
  std::vector<std::string> added;           ///< folders that .pth files put on sys.path
};

/// Reads the folders `sites` and, after each, those that its .pth files add, each folder once. As
/// in Python, the .pth files of added folders are not followed. At most 128 folders.
InstalledPackages read_installed_packages(const SystemRoot& root,
                                          const std::vector<std::string>& sites);

}  // namespace gpl::probe
