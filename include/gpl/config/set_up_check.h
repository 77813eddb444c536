#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/config/folders.h"
#include "gpl/core/finding.h"
#include "gpl/core/time.h"
#include "gpl/probe/machine.h"

/// What `gpl doctor` can say of a set-up without a running peer.
namespace gpl::config {

/// The files of a set-up: configuration, cluster key, state folder (there, writable, not on NFS,
/// with room), and whether a peer answers on this machine. Changes nothing, but that it makes and
/// removes an empty file in a state folder that is there.
std::vector<Finding> check_set_up(const Folders& folders, bool peer_answers);

/// The process and the machine under it: clock, limit of open files, who runs it, lingering. `root`
/// stands in for / in a test; "": the machine itself.
std::vector<Finding> check_process(const probe::User& user, Instant now,
                                   const std::string& root = "");

// The single ones.
Finding check_configuration(const std::string& path);
/// Of the key in this folder: fine when gpl can use it, whatever its role.
Finding check_key(const std::string& configuration);
Finding check_state_folder(const std::string& path);
/// Of the file system that holds the path, or what is there of it.
Finding check_disk(const std::string& path);
/// Pure: `free_bytes` as this user may have them.
Finding judge_disk(const std::string& path, std::uint64_t free_bytes, std::uint64_t total_bytes);
Finding judge_clock(Instant now);
Finding judge_open_files(std::uint64_t limit);
Finding judge_user(const probe::User& user);
Finding check_lingering(const probe::User& user, const std::string& root);

/// For a system worker with `isolate_jobs = false`.
Finding warn_of_no_isolation();

}  // namespace gpl::config
