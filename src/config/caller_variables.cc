#include "gpl/config/caller_variables.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"

namespace gpl::config {
namespace {

class GlobList {
 public:
  explicit GlobList(std::string_view globs) : globs_(split(globs, ' ')) {}
  bool matches(std::string_view text) const {
    return std::ranges::any_of(globs_, [&](auto glob) { return probe::matches(glob, text); });
  }

 private:
  std::vector<std::string_view> globs_;
};

bool is_set_by_gpl_or_shell(std::string_view name) {
  return name.starts_with("GPL_") || name.starts_with("_GPL_") || name == "_" || name == "PWD" ||
         name == "OLDPWD" || name == "SHLVL" || name == "TMPDIR";
}

bool describes_enclosing_job(std::string_view name) {
  static const GlobList names(
      "SLURM* SBATCH_* SRUN_* SALLOC_* PBS_* LSB_* LSF_* SGE_* OMPI_* PMI_* PMIX_* PRTE_* "
      "HYDRA_HOST* "
      "I_MPI_HYDRA_* I_MPI_PIN I_MPI_PERHOST PET_* TORCHELASTIC_* MASTER_ADDR MASTER_PORT RANK "
      "LOCAL_RANK NODE_RANK GROUP_RANK ROLE_RANK WORLD_SIZE LOCAL_WORLD_SIZE GROUP_WORLD_SIZE "
      "ROLE_WORLD_SIZE NCCL_COMM_ID JAX_COORDINATOR_ADDRESS JAX_NUM_PROCESSES JAX_PROCESS_ID");
  return names.matches(name);
}

/// A machine's directories, installations, network and drivers.
bool describes_machine(std::string_view name) {
  static const GlobList names(
      "HF_HOME HF_*_CACHE HUGGINGFACE_HUB_CACHE TRANSFORMERS_CACHE TORCH_HOME TORCH_EXTENSIONS_DIR "
      "KERAS_HOME *_CACHE_DIR CUDA_CACHE_PATH CCACHE_DIR CUDA_HOME CUDA_PATH CUDA_ROOT "
      "ROCM_HOME ROCM_PATH HIP_PATH JAVA_HOME GOPATH GOROOT CARGO_HOME RUSTUP_HOME NVM_* PYENV_* "
      "HOMEBREW_* MAMBA_* PIXI_* UV UV_PYTHON_INSTALL_DIR UV_PROJECT_ENVIRONMENT UV_RUN_* CPATH "
      "*_INCLUDE_PATH LIBRARY_PATH PKG_CONFIG_PATH CMAKE_PREFIX_PATH MANPATH INFOPATH PYTHONPATH "
      "PYTHONTZPATH MODULE*PATH MODULESHOME MODULES_* LOADEDMODULES _LMFILES_ LMOD_* _ModuleTable* "
      "BASH_FUNC_*module* BASH_FUNC_ml%% *_proxy *_PROXY SSL_CERT_* *_CA_BUNDLE "
      "NODE_EXTRA_CA_CERTS DOCKER_* CONTAINER_HOST APPTAINER_* SINGULARITY_* *_SOCKET_IFNAME "
      "NCCL_IB_* NCCL_NET* NCCL_TOPO_FILE UCX_* FI_* CUDA_MPS_* HSA_OVERRIDE_GFX_VERSION* "
      "HSA_ENABLE_DXG_DETECTION ZE_ENABLE_ALT_DRIVERS NVIDIA_DRIVER_* NVIDIA_REQUIRE_* WSL* "
      "VSCODE_* GIT_ASKPASS GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE GIT_EXEC_PATH JPY_* container");
  return names.matches(name);
}

bool is_number_or_boolean(std::string_view lower) {
  const bool is_numeric = lower.find_first_not_of("0123456789+-.e") == std::string_view::npos;
  return is_numeric || has_word("true false yes no on off", lower);
}

/// A user name alone is a token in an HTTP URL, but not in ssh://git@host.
bool has_url_with_login(std::string_view value) {
  for (std::size_t at = value.find("://"); at != std::string_view::npos;
       at = value.find("://", at + 1)) {
    const std::string_view rest = value.substr(at + 3);
    const std::size_t sign = rest.find('@');
    if (sign == std::string_view::npos) return false;
    const bool is_http =
        value.substr(0, at).ends_with("http") || value.substr(0, at).ends_with("https");
    const std::size_t slash = rest.find_first_of("/ ");
    // A password may contain a slash, but so may a port with a path.
    const std::size_t colon = rest.find(':');
    if (colon < std::min(sign, slash) ? sign < slash || !is_digit(rest[colon + 1])
                                      : is_http && sign < slash)
      return true;
  }
  return false;
}

/// The entries of a path list that lie in the job's environments, or are explicitly relative.
std::string portable_entries(std::string_view list, const Requirement& needs) {
  std::vector<std::string> kept;
  for (const std::string_view entry : split(list, ':')) {
    const std::string path = std::string(entry) + "/";
    if (path.starts_with("./") || path.starts_with("../") ||
        (needs.python && path.starts_with(needs.python->environment.root + "/")) ||
        (*needs.tools && path.starts_with((*needs.tools)->root + "/")))
      kept.emplace_back(entry);
  }
  return joined(kept, ":");
}

}  // namespace

bool is_credential(std::string_view name, std::string_view value) {
  // Each applies to one word of a name, so TOKENIZERS_PARALLELISM is not a credential.
  static const GlobList words(
      "*token *tokens *secret *secrets *key *keys *password *passwd *passphrase pass pwd pat "
      "credential* "
      "*auth authorization jwt ticket cookie dsn webhook connection");
  static const GlobList values(
      "*password=* *secret=* *token=* *key=* *[?&]sig=* *gpl-ticket-* gpl-*-key-* "
      "*private?key-----* "
      "*hooks.slack.com/* */api/webhooks/*");
  static const GlobList tokens("hf_* sk-* gh[opsu]_* github_pat_* glpat-* xox?-* AKIA* eyJ*.*.*");
  constexpr std::size_t min_token_bytes = 20;
  const std::string lower = to_lower(value);
  if (is_number_or_boolean(lower)) return false;
  const std::string lower_name = to_lower(name);
  return std::ranges::any_of(split(lower_name, '_'),
                             [](auto word) { return words.matches(word); }) ||
         values.matches(lower) || has_url_with_login(lower) ||
         (value.size() >= min_token_bytes && !value.contains('/') && tokens.matches(value));
}

bool describes_session(std::string_view name, std::string_view value) {
  // Programs have settings with these names too, as in TEMP=0.7.
  if (has_word("ENV TMP TEMP SCRATCH", name)) return value.starts_with('/');
  if (name == "ENVIRONMENT") return value == "BATCH";
  static const GlobList names(
      "KUBE* __* _CE_* _CONDA_* _OLD_VIRTUAL_* BASH_ENV BASHOPTS SHELLOPTS PS? "
      "PROMPT_COMMAND HOME USER USERNAME LOGNAME SHELL HOSTNAME MAIL PATH TERM TERM_* "
      "TERMINFO* COLORTERM COLUMNS LINES LS_COLORS TMUX* STY WINDOWID DISPLAY WAYLAND_DISPLAY "
      "XAUTHORITY SESSION_MANAGER GNOME_* SSH_* SUDO_* GPG_* KRB5CCNAME XDG_* XPC_* DBUS_* "
      "NOTIFY_SOCKET INVOCATION_ID JOURNAL_STREAM SYSTEMD_EXEC_PID LD_* DYLD_* PYTHONHOME "
      "PYTHONUSERBASE PYTHONSTARTUP PYTHONEXECUTABLE VIRTUAL_ENV* CONDA_* *_VISIBLE_DEVICES "
      "GPU_DEVICE_ORDINAL ZE_AFFINITY_MASK ZE_FLAT_DEVICE_HIERARCHY ONEAPI_DEVICE_SELECTOR "
      "CUDA_DEVICE_ORDER DRI_PRIME MESA_VK_DEVICE_SELECT_FORCE_DEFAULT_DEVICE");
  return is_set_by_gpl_or_shell(name) || describes_enclosing_job(name) || names.matches(name);
}

bool describes_host(std::string_view name, std::string_view value) {
  return describes_session(name, value) || describes_machine(name);
}

std::string pack_own_variables() {
  const auto variable = [](const char* name) {
    const char* value = std::getenv(name);
    return std::string(value != nullptr ? value : "");
  };
  const bool is_in_job = !variable("GPL_JOB_ID").empty();
  const std::string cache = variable("GPL_CACHE_DIR");
  const auto is_of_enclosing_job = [&](std::string_view name, const std::string& entry) {
    return describes_enclosing_job(name) || entry == "PORT=" + variable("GPL_PORT") ||
           entry == "OMP_NUM_THREADS=" + variable("_GPL_THREADS") ||
           (!cache.empty() && entry.contains(cache)) ||
           std::ranges::any_of(integrations(), [&](const Integration& row) {
             return entry == row.without_gpu || entry == row.on_shared_gpu;
           });
  };
  std::vector<std::string> entries = probe::own_environment();
  std::erase_if(entries, [&](const std::string& entry) {
    const std::string_view name = std::string_view(entry).substr(0, entry.find('='));
    return name.empty() || name == entry || is_set_by_gpl_or_shell(name) ||
           (is_in_job && is_of_enclosing_job(name, entry));
  });
  // Shells export in different orders. Of two entries with one name, getenv takes the first.
  const auto name_of = [](std::string_view entry) { return entry.substr(0, entry.find('=')); };
  std::ranges::stable_sort(entries, {}, name_of);
  entries.erase(std::ranges::unique(entries, {}, name_of).begin(), entries.end());
  return pack_environment(entries);
}

void restrict_variables(CallerState& caller, const JobDescription& job) {
  const bool is_private = job.requirement.shell->has_value();
  if (is_private) caller.unsent_programs.clear();
  if (is_private && !is_gang(job) && !*job.spec.batch) return;
  std::vector<std::string> kept;
  for (auto& [name, value] : unpack_environment(caller.variables).value_or({})) {
    if (describes_enclosing_job(name) ||
        std::ranges::count(job.spec.env, name, &EnvironmentVariable::name) > 0 ||
        std::ranges::count(job.spec.secrets, name) > 0)
      continue;
    if (!is_private && describes_host(name, value)) {
      value = portable_entries(value, job.requirement);
      if (value.empty() || name == "PATH") continue;
    }
    if (!is_private && is_credential(name, value))
      caller.withheld.push_back(name);
    else
      kept.push_back(name.append("=").append(value));
  }
  caller.variables = pack_environment(kept);
}

}  // namespace gpl::config
