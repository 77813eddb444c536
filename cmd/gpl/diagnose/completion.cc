#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <span>

#include "commands.h"
#include "gpl/client/text_table.h"
#include "gpl/core/environment.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/python_env.h"

namespace gpl::cmd {
namespace {

constexpr const char* completion_help_head =
    R"(Print a tab-completion script for bash, zsh or fish.

  . <(gpl completion bash)          enable completion in the current shell
  gpl completion bash > ~/.local/share/bash-completion/completions/gpl
  gpl completion fish > ~/.config/fish/completions/gpl.fish

Usage: gpl completion bash|zsh|fish

For zsh, save the script as _gpl in a directory that is listed in $fpath.
)";

// The shells ask `gpl complete`, and do by themselves what it leaves to them.
constexpr const char* bash_script = R"sh(# Completions of gpl for bash, by `gpl completion bash`.

# _gpl_command_line N: words N and on are a command line of their own.
_gpl_command_line() {
  if declare -F _command_offset >/dev/null; then
    _command_offset "$1"
  elif ((COMP_CWORD == $1)) && [[ $_gpl_word != */* ]]; then
    _gpl_paths -c
  else
    _gpl_paths -f
  fi
}

# Readline quotes file names itself.
_gpl_paths() {
  compopt -o filenames 2>/dev/null
  mapfile -t -O ${#COMPREPLY[@]} COMPREPLY < <(compgen "$@" -- "$_gpl_word")
}

# _gpl_add WORD: offers WORD, quoted to suit the quote that the typed word opens.
_gpl_add() {
  local word=$1 special
  case $_gpl_word in
    \'*) word=${word//\'/"'\''"} ;;
    \"*)
      for special in \\ \$ \` \"; do word=${word//"$special"/"\\$special"}; done
      word=${word//!/'"\!"'} ;;
    *) printf -v word %q "$word" ;;
  esac
  COMPREPLY+=("$word")
}

_gpl() {
  local _gpl_word=${COMP_WORDS[COMP_CWORD]} line
  local typed=${_gpl_word#[\'\"]}
  [[ $_gpl_word == \'* ]] || IFS= read typed <<<"$typed"  # removes the backslashes
  [[ $_gpl_word != = ]] || _gpl_word=
  COMPREPLY=()
  while IFS= read -r line; do
    case $line in
      :command\ *) _gpl_command_line $((${line#* } + 1)) ;;
      :files) _gpl_paths -f ;;
      :folders) _gpl_paths -d ;;
      *) _gpl_add "${line%%$'\t'*}" ;;
    esac
  done < <(gpl complete "${COMP_WORDS[@]:1:COMP_CWORD-1}" "$typed" 2>/dev/null)
}

complete -F _gpl gpl
)sh";

constexpr const char* zsh_script = R"sh(#compdef gpl
# Completions of gpl for zsh, by `gpl completion zsh`.

_gpl() {
  local line
  local -a found
  for line in ${(f)"$(gpl complete "${(@)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)"}; do
    case $line in
      :command\ *)
        shift $((${line#* } + 1)) words
        ((CURRENT -= ${line#* } + 1))
        _normal
        return ;;
      :*)
        [[ $PREFIX != --*=* ]] || compset -P '*='
        case $line in
          :files) _files ;;
          :folders) _files -/ ;;
        esac ;;
      *) found+=("${${${line%%$'\t'*}//\\/\\\\}//:/\\:}:${line#*$'\t'}") ;;
    esac
  done
  ((! $#found)) || _describe 'word' found
}

if [[ $funcstack[1] == _gpl ]]; then
  _gpl "$@"
else
  compdef _gpl gpl
fi
)sh";

constexpr const char* fish_script = R"sh(# Completions of gpl for fish, by `gpl completion fish`.

function __gpl_complete
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -l option (string match -r -- '^--[^=]*=' "$word")
    set -l typed (string unescape -- "$word"; or echo "$word")
    set -l value (string replace -- "$option" '' "$typed")
    for line in (gpl complete $words[2..-1] "$typed" 2>/dev/null)
        switch $line
            case ':command *'
                set -l first (math (string replace ':command ' '' -- $line) + 2)
                set -l own
                set -q words[$first]; and set own (string escape -- $words[$first..-1])
                complete -C (string join ' ' -- $own "$word")
            case ':files'
                printf "$option%s\n" (__fish_complete_path "$value")
            case ':folders'
                printf "$option%s\n" (__fish_complete_directories "$value")
            case '-*'
                string match -q -- '-*' "$word"; and echo $line
            case '*'
                printf '%s\n' $line
        end
    end
end

complete -c gpl -f -a '(__gpl_complete)'
)sh";

using Words = std::span<const std::string>;

// Somebody has pressed a key, and waits.
constexpr unsigned patience_seconds = 1;
constexpr std::size_t summary_width = 40;

class Candidates {
 public:
  explicit Candidates(std::string begun) : begun_(std::move(begun)) {}

  void add(std::string_view word, std::string_view what = {}) {
    // A line that starts with ':' is an instruction to the shell.
    if (!word.starts_with(begun_) || word.starts_with(':') || printable(word) != word) return;
    text_ += prefix_ + std::string(word);
    if (!what.empty()) text_ += "\t" + printable(what);
    text_ += '\n';
  }
  void add_all(std::initializer_list<std::string_view> words) {
    for (const std::string_view word : words) add(word);
  }
  /// What the shell completes.
  void ask_shell(std::string_view what) { text_ += ":" + std::string(what) + "\n"; }
  /// Each candidate has this in front, which stands there already.
  void behind(const std::string& prefix) {
    prefix_ = prefix;
    begun_.erase(0, prefix.size());
  }
  /// Prints what there is: the next may take long.
  int say() { return print(std::exchange(text_, {})); }

 private:
  std::string begun_;
  std::string prefix_;
  std::string text_;
};

/// Returns an empty response if there is no cluster.
template <class Response>
Response query_cluster(const wire::Question& request) {
  static const client::Voice silent(true);
  const Result<config::Folders> folders = config::user_folders();
  if (!folders.ok()) return {};
  client::ClusterChoice choice = cluster_choice({});
  choice.may_log_in = false;
  choice.queue = client::QueueUse::if_present;
  const auto session = client::find_cluster(choice, folders.value(), silent);
  if (!session.ok() || session.value() == nullptr) return {};
  return session.value()->ask_for<Response>(request).value_or({});
}

wire::ClusterStatus cluster() { return query_cluster<wire::ClusterStatus>(wire::AskCluster{}); }

void add_members(Candidates& to) {
  const auto members = query_cluster<wire::Members>(wire::AskMembers{});
  std::set<std::string> names;
  for (const MemberRecord& member : members.roster.members)
    if (member.is_current(members.now)) names.insert(member.name);
  for (const wire::UnlistedPeer& peer : members.unlisted) names.insert(peer.name);
  for (const std::string& name : names) to.add(name);
}

void add_pools(Candidates& to) {
  const auto list = query_cluster<wire::Pools>(wire::AskPools{});
  for (const wire::PoolSummary& pool : list.pools) to.add(pool.record.definition.name);
}

std::string summary(const std::string& name, const std::vector<std::string>& command) {
  return client::shortened(name.empty() ? shell_words(command) : name, summary_width);
}

void add_jobs(Candidates& to, bool several) {
  to.add("last", "your newest job");
  if (several) to.add("all", "all your jobs");
  (void)to.say();
  const wire::ClusterStatus status = cluster();
  for (const auto* jobs : {&status.active, &status.ended})
    for (const wire::JobSummary& job : *jobs)
      to.add(std::to_string(job.id.value), std::string(enumerator_name(job.status.state)) + ": " +
                                               summary(job.name, job.command));
}

void add_peers(Candidates& to) {
  for (const wire::PeerSummary& peer : cluster().peers)
    to.add(peer.view.name, wire::name_of(peer.state));
}

/// After `gpl peers drain`, `resume` or `reserve`: the GPUs of the peer, if one was named.
void add_gpus_of(const std::string& name, Candidates& to) {
  for (const wire::PeerSummary& peer : cluster().peers)
    if (is_meant(name, peer.view))
      for (const Accelerator& card : peer.view.accelerators) to.add(card.id, card.name);
}

void add_rules_of(const std::string& name, Candidates& to) {
  for (const wire::PeerSummary& peer : cluster().peers)
    if (is_meant(name, peer.view))
      for (const AccessRule& rule : *peer.view.rules)
        to.add(std::to_string(rule.number), format_rule(rule, posix::wall_clock()));
}

void add_environments(Candidates& to) {
  const std::vector<wire::PeerSummary> peers = cluster().peers;
  for (const wire::PeerSummary& peer : peers)
    for (const PythonEnvironment& environment : peer.view.environments)
      to.add(environment.name, "Python " + environment.python_version + " on " + peer.view.name);
  if (!peers.empty()) return;
  probe::EnvironmentSearch search = probe::own_environment_search();
  if (const Result<jobspec::Surroundings> around = jobspec::look_around(); around.ok())
    search.configured = around.value().configuration.environments;
  for (const PythonEnvironment& environment : probe::find_environments(search).environments)
    to.add(environment.name, "Python " + environment.python_version);
}

void add_frameworks(Candidates& to) {
  std::string_view last;
  for (const FrameworkVariant& variant : framework_variants())
    if (std::exchange(last, variant.framework) != variant.framework) to.add(variant.framework);
}

void add_values(Candidates& to, const OptionRow& row) {
  const std::string_view value = row.value;
  if (row.name == "environment" && value == "NAME") return add_environments(to);
  if (row.name == "integration")
    for (const Integration& each : integrations()) to.add(each.name);
  if (value == "PATH" || value == "FILE" || value == "IMAGE") return to.ask_shell("files");
  if (value.starts_with("PATH[")) return to.ask_shell("files");
  if (value == "DIR") return to.ask_shell("folders");
  if (value == "KIND") return to.add_all({"any", "cuda", "mps", "rocm", "xpu"});
  if (value == "OS/ARCH")
    return to.add_all({"any", "linux/aarch64", "linux/x86_64", "macos/aarch64"});
  if (value == "POLICY") return to.add_all({"wait", "restart", "retry", "fail"});
  if (value == "ROLE") return to.add_all({"admin", "user", "observer", "worker"});
  if (value == "SPEC") return add_frameworks(to);
  if (value == "PEER") return add_peers(to);
  if (value == "NAME,..." && row.name == "for") return add_members(to);
  if (value.starts_with("JOB")) return add_jobs(to, false);
}

void add_options(Candidates& to, std::span<const OptionRow> rows) {
  for (const OptionRow& row : with_help(rows))
    if (row.kind != Kind::later_flag)
      to.add("--" + std::string(row.name), row.help.substr(0, row.help.find(". ")));
}

/// `before`: the words between the command and the one that is typed that are no options.
void add_words(Candidates& to, Takes takes, Words before) {
  switch (takes) {
    case Takes::nothing:
    case Takes::refused_word:
    case Takes::specifier:
    case Takes::ssh_hosts:
      return;
    case Takes::job_file_or_command:
      return to.ask_shell("files");
    case Takes::kept_job:
    case Takes::job:
      return add_jobs(to, true);
    case Takes::job_and_command:
      return add_jobs(to, false);
    case Takes::peer_word:
      if (!before.empty() && before.back() == "add") return;
      if (before.size() > 1 &&
          (before.front() == "drain" || before.front() == "resume" || before.front() == "reserve"))
        return add_gpus_of(before.back(), to);
      if (before.size() > 1 && before.front() == "unreserve")
        return add_rules_of(before.back(), to);
      return before.empty() ? to.add_all({"add", "drain", "resume", "reserve", "unreserve",
                                          "forget", "recover"})
                            : add_peers(to);
    case Takes::function:
      return to.ask_shell("files");
    case Takes::worker_word:
      if (before.empty()) to.add_all({"install", "uninstall"});
      [[fallthrough]];
    case Takes::stop_word:
      if (before.empty()) to.add_all({"stop", "restart"});
      return;
    case Takes::data_word:
      if (before.empty()) to.add_all({"ls", "rm", "pin", "unpin", "prune", "rm-home"});
      if (before.size() == 1 && before.front() == "rm-home") add_members(to);
      return;
    case Takes::key_word:
      if (before.empty()) return to.add_all({"show", "new", "set", "derive", "rotate"});
      if (before.back() == "derive") to.add_all({"client", "observer"});
      return;
    case Takes::pool_word:
      if (before.empty()) return to.add_all({"add", "list", "logs", "pause", "resume", "remove"});
      if (before.size() > 1 || before.back() == "list") return;
      return before.back() == "add" ? to.add_all({"slurm", "kubernetes"}) : add_pools(to);
    case Takes::slurm_word:
      return before.empty() ? to.add_all({"install", "uninstall"}) : to.ask_shell("folders");
    case Takes::member:
      return add_members(to);
    case Takes::shell:
      return to.add_all({"bash", "zsh", "fish"});
    case Takes::log_folder:
      return before.empty() ? to.add_all({"check", "dump"}) : to.ask_shell("folders");
  }
}

const OptionRow* row_of(std::span<const OptionRow> rows, std::string_view word) {
  if (!word.starts_with("--")) return nullptr;
  const auto found = std::find_if(rows.begin(), rows.end(),
                                  [&](const auto& row) { return row.name == word.substr(2); });
  return found == rows.end() ? nullptr : &*found;
}

bool has_value(const OptionRow* row) {
  return row != nullptr && (row->kind == Kind::value || row->kind == Kind::list);
}

void complete(Candidates& to, const Command& command, Words words) {
  const bool runs = command.takes == Takes::job_file_or_command;
  const Words before = words.first(words.size() - 1);
  std::vector<std::string> plain;
  const OptionRow* asks = nullptr;  // the option whose value comes next
  for (std::size_t at = 0; at < before.size(); ++at) {
    const std::string& word = before[at];
    if (word == "=" && has_value(asks)) continue;  // bash takes --stage=PATH apart there
    if (has_value(std::exchange(asks, nullptr))) continue;
    if (word == "--" && (runs || command.takes == Takes::job_and_command))
      return to.ask_shell("command " + std::to_string(at + 2));
    asks = row_of(command.options, word);
    if (!word.starts_with("-")) plain.push_back(word);
    // bash also splits an option's value at =, : and @.
    if (runs && plain.size() == 1 && plain[0] == word && word.find_first_of("=:@") != 0 &&
        !jobspec::is_job_file(word) && !jobspec::is_batch_script(word))
      return to.ask_shell("command " + std::to_string(at + 1));
    if (command.takes == Takes::job_and_command && !plain.empty()) {
      const bool dashes = at + 1 < before.size() && before[at + 1] == "--";
      return to.ask_shell("command " + std::to_string(at + (dashes ? 3 : 2)));
    }
  }
  const std::string& typed = words.back();
  if (has_value(asks)) {
    if (typed == "=") to = Candidates("");
    return add_values(to, *asks);
  }
  if (const std::size_t equals = typed.find('='); typed.starts_with("--") && equals != typed.npos) {
    const OptionRow* row = row_of(command.options, typed.substr(0, equals));
    to.behind(typed.substr(0, equals + 1));
    if (row != nullptr) add_values(to, *row);
  } else if (typed.starts_with("-")) {
    add_options(to, command.options);
    if (runs) to.add("--", "end of options; the command follows");
  } else {
    add_words(to, command.takes, plain);
  }
}

int print_completions(Call& call) {
  const std::vector<std::string>& rest = call.options.rest;
  if (rest.size() != 1)
    return usage_error("completion", "expected one shell name: bash, zsh or fish");
  if (rest.front() == "bash") return print_result("text", bash_script);
  if (rest.front() == "zsh") return print_result("text", zsh_script);
  if (rest.front() == "fish") return print_result("text", fish_script);
  return usage_error("completion", "unsupported shell '" + printable(rest.front()) +
                                       "': expected bash, zsh or fish");
}

int print_candidates(Call& call) {
  ::signal(SIGALRM, [](int) { ::_exit(0); });
  ::alarm(patience_seconds);
  const std::vector<std::string>& words = call.options.rest;
  if (words.empty()) return 0;
  Candidates to(words.back());
  for (const Command* command : commands()) {
    if (*command->summary == '\0') continue;
    if (words.size() == 1) to.add(command->name, command->summary);
    if (words.size() > 1 && words.front() == command->name)
      complete(to, *command, Words(words).subspan(1));
  }
  if (words.size() == 1) {
    to.add("--help", "list the commands");
    to.add("--version", "print the version");
  }
  return to.say();
}

}  // namespace

const Command completion_command = {.name = "completion",
                                    .summary = "print a tab-completion script for a shell",
                                    .run = print_completions,
                                    .help = completion_help_head,
                                    .takes = Takes::shell};

/// gpl complete WORD...: what the last word of a command line may become, for the completions of
/// the shells. A line a candidate, after a tab what it is; one that begins with ':' says what the
/// shell completes by itself: ":files", ":folders", and ":command N", a command
/// line of its own behind N words.
const Command complete_command = {.name = "complete", .summary = "", .run = print_candidates};

}  // namespace gpl::cmd
