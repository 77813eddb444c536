#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/probe/machine.h"

namespace gpl::config {

/// Where gpl keeps what is a user's own.
struct Folders {
  std::string configuration;  ///< ~/.config/gpl: gpl.toml, cluster.key
  std::string state;          ///< ~/.local/state/gpl/MACHINE: see find_state_folder
  bool was_renamed = false;   ///< this machine, since that was last used
};

/// From XDG_CONFIG_HOME, XDG_STATE_HOME (only when absolute: XDG base directory specification) and
/// HOME. Makes nothing. Code::not_found when no home folder is known. If HOME is
/// probe::system_home, the defaults are /etc/gpl and /var/lib/gpl/MACHINE.
Result<Folders> user_folders();

struct StateFolder {
  std::string path;
  bool was_renamed = false;  ///< the machine, since the folder was last used
};

/// This machine's folder in `root`, where other machines that share the home have theirs. A new one
/// is named by the machine's id. The id, or the name that stands for it, may change, and the folder
/// stays the machine's: its file "machine" tells who used it last. That was this machine when it
/// went by the same id; or in the same boot with the same "/"; or, on a disk that no other machine
/// can have mounted (`is_shared` false), when it had this name and another id before a restart.
StateFolder find_state_folder(const std::string& root, const probe::Machine& machine,
                              bool is_shared);
/// Whether other machines may have files in there too: anything but a disk's own file system.
bool may_be_shared(const std::string& root);

/// Makes the folder when it is missing, and takes down that this machine uses it.
Status use_state_folder(const std::string& path,
                        const probe::Machine& machine = probe::this_machine());

struct OtherPeer {
  std::string state;  ///< its state directory
  std::string host;   ///< the machine that last used it; "" if unknown
};
/// The peers whose state directories are beside `path`, as in a shared home directory.
std::vector<OtherPeer> other_peers(const std::string& path);

/// For who begins a new state folder beside those of other peers, one of which may have been this
/// machine's: says which there are, and what to do then. Empty without any.
std::string words_on_other_peers(const std::string& path);

/// In a job, makes this process use the directories of the job's worker. The job's own variables
/// need not lead there.
void use_worker_directories();

/// Where the socket `name` of a state folder is: in the folder itself, or, since a socket's path
/// has at most 107 bytes (unix(7)), in /tmp/gpl-UID under a name made from the folder's. That
/// folder is made with mode 0700; Code::denied when what is there is another user's or open to
/// others, since they could put a socket of their own in it. `state_folder` is absolute.
Result<std::string> socket_path(const std::string& state_folder, const std::string& name);

}  // namespace gpl::config
