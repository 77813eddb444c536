#include "gpl/client/file_fates.h"

#include <algorithm>
#include <deque>
#include <filesystem>
#include <map>
#include <ranges>
#include <set>

#include "client/environments/python_files.h"
#include "client/inputs/unsent_tree.h"
#include "client/inputs/untracked_rules.h"
#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/project_files.h"
#include "gpl/core/job_paths.h"
#include "gpl/probe/directory_identity.h"

namespace gpl::client {
namespace {

using artifact::Ignored;
using artifact::WithheldRow;
using Fate = UnsentPath::Fate;

constexpr std::size_t max_top_placeholders = 1000;
constexpr std::size_t max_inner_placeholders = artifact::max_withheld_rows - max_top_placeholders;

struct Allowance {
  /// Returns false, and takes nothing, if that would exceed it.
  bool take(std::uint64_t more_files, std::uint64_t more_bytes) {
    if (more_files > files || more_bytes > bytes) return false;
    files -= more_files;
    bytes -= more_bytes;
    return true;
  }

  std::uint64_t files = 0;
  std::uint64_t bytes = 0;
};

class FateFinder {
 public:
  FateFinder(SubmissionRequest& request, artifact::Selection& selection)
      : request_(request),
        job_(request.job),
        selection_(selection),
        rules_(request.job),
        is_home_(is_home_or_root(request.source)) {
    for (const std::string& word : job_.spec.command)
      for (const std::string& path : {word, word.substr(word.find('=') + 1)})
        if (!path.empty() && path.size() <= artifact::max_path_bytes)
          named_.insert(staged_path_of(request.source, path));
    // These reach the job in another way.
    for (const std::string& path : job_.spec.stage)
      elsewhere_.insert(staged_path_of(request.source, path));
    for (const DataWish& wish : request.data) elsewhere_.insert(wish.name);
    for (const auto& input : *job_.spec.inputs) elsewhere_.insert(input.name);
    if (request.python)
      for (const std::string& path : request.python->sources)
        elsewhere_.insert(stored_path_at(request.source, path));
    if (request.tools) elsewhere_.insert(stored_path_at(request.source, request.tools->root));
  }

  std::vector<WithheldRow> decide() {
    rules_.apply(selection_);
    ignored_ = std::exchange(selection_.ignored, {});
    for (std::size_t i = 0; i < ignored_.size(); ++i)
      if (ignored_[i].kind != Ignored::Kind::hidden) add_top(i);
    for (const artifact::Entry& entry : selection_.entries) staged_.take(1, entry.disk_bytes);
    send_ignored();
    for (UnsentPath& top : tops_) prune(top);
    withhold(0, 0);
    std::map<std::string, bool> links;  // and whether each is the user's own
    for (const std::string& path : links_) links[path] = true;
    for (const artifact::Note& note : selection_.notes)
      if (note.kind == artifact::Note::Kind::link)
        links[note.path] = std::ranges::binary_search(selection_.untracked, note.path);
    std::erase_if(selection_.notes, [](const artifact::Note& note) {
      return note.kind == artifact::Note::Kind::link;
    });
    if (!sent_.entries.empty())
      artifact::merge_selection(selection_, request_.source, std::move(sent_), "/");
    is_following_ = true;
    for (const auto& [path, is_own] : links) follow_link(path, is_own);
    report();
    return std::move(rows_);
  }

 private:
  UnsentPath& add_top(std::size_t row) {
    const Ignored& left = ignored_[row];
    return tops_.emplace_back(left.path, placed_path(request_.source, left.path).value_or(""),
                              left.is_folder, row);
  }

  /// `more` is appended to the path.
  std::optional<bool> verdict_on(const UnsentPath& each, const char* more = "") const {
    const Ignored& row = ignored_[each.top];
    if (!row.verdict) return std::nullopt;
    return row.verdict(each.path.substr(row.path.size()) + more, each.is_folder);
  }

  /// Whether a `!` pattern has exactly this name.
  bool is_included_by_name(const UnsentPath& each) const {
    return verdict_on(each) == true && verdict_on(each, "\x01") != true;
  }

  bool is_selected(const std::string& path) const {
    return std::ranges::binary_search(selection_.entries, path, {}, &artifact::Entry::path);
  }

  bool leads_to_named(const std::string& path) const {
    const auto below = named_.lower_bound(path + "/");
    return named_.contains(path) || (below != named_.end() && below->starts_with(path + "/"));
  }

  /// Returns whether the path is neither absent nor sent.
  bool is_open(UnsentPath& each) {
    if (each.fate != Fate::open) return false;
    const auto& checkpoint = job_.checkpoint;
    if (elsewhere_.contains(each.path) ||
        (!each.is_folder && !is_following_ && is_selected(each.path)))
      each.fate = Fate::sent;
    else if (verdict_on(each) == false ||
             (each.is_folder && is_environment_directory(each.source)) ||
             (is_cache(each.source, each.is_folder) && !leads_to_named(each.path)) ||
             (checkpoint && checkpoint->folder != "." &&
              artifact::covers(*checkpoint, each.path)) ||
             !each.examine() || rules_.is_stale(*each.entry))
      each.fate = Fate::absent;
    return each.fate == Fate::open;
  }

  void send(UnsentPath& each) {
    each.fate = Fate::sent;
    if (each.entry->type == artifact::EntryType::symlink) links_.insert(each.path);
    sent_.entries.push_back(*each.entry);
    sent_.entries.back().path = each.source.substr(1);
  }

  enum class Wish { none, named, included };

  /// Sends a file that has a reason to be sent, and otherwise adds it to `others`.
  void consider(UnsentPath& file, Wish wish, bool may_be_result, std::vector<UnsentPath*>& others) {
    if (wish == Wish::none &&
        !(may_be_result && file.examine() && rules_.delivered().contains(*file.entry)))
      return others.push_back(&file);
    if (!is_open(file) || file.is_placeholder) return;
    if ((is_included_by_name(file) || !rules_.is_secret(file.source, *file.entry)) &&
        (wish == Wish::included || staged_.take(1, file.entry->disk_bytes)))
      send(file);
  }

  /// Returns whether everything below the path has been listed.
  bool scan(UnsentPath& each, Wish wish, bool may_be_result, Allowance& names,
            std::vector<UnsentPath*>& others) {
    if (named_.contains(each.path)) wish = std::max(wish, Wish::named);
    if (verdict_on(each) == true) wish = Wish::included;
    if (!each.is_folder) return consider(each, wish, may_be_result, others), true;
    if (!is_open(each) ||
        (wish != Wish::included && rules_.delivered().is_task_directory(each.source)))
      return true;
    const bool is_wanted = wish != Wish::none || leads_to_named(each.path);
    if (!is_wanted && !names.take(0, 1)) return false;
    each.list(sample_names);
    const bool has_results = std::ranges::any_of(each.children, [&](UnsentPath& child) {
      return !child.is_folder && child.examine() && rules_.delivered().contains(*child.entry);
    });
    const bool is_needed = is_wanted || has_results;
    each.list(is_needed ? artifact::SelectionOptions().max_files : names.files + 1);
    bool is_whole = names.take(each.children.size(), 0) && each.is_listed;
    if (!is_whole) names.files = 0;
    may_be_result = has_results || each.children.size() <= max_inner_placeholders;
    for (UnsentPath& child : each.children)
      if (each.is_listed || is_needed)
        is_whole = scan(child, wish, may_be_result, names, others) && is_whole;
    return is_whole;
  }

  /// Settles the directories that have nothing left to withhold.
  void prune(UnsentPath& each) {
    if (each.fate != Fate::open || !each.is_listed) return;
    for (UnsentPath& child : each.children) prune(child);
    if (std::ranges::contains(each.children, Fate::open, &UnsentPath::fate)) return;
    if (rules_.had_stale_file(each.path) &&
        !std::ranges::contains(each.children, Fate::sent, &UnsentPath::fate))
      each.fate = Fate::absent;
    else
      send(each);
  }

  /// Like `is_open`, but first follows the user's answer for a path that git does not ignore.
  bool is_withheld(UnsentPath& each) {
    if (!is_following_ && !is_home_ && ignored_[each.top].kind == Ignored::Kind::unlisted &&
        is_included_by_name(each)) {
      Allowance names;
      std::vector<UnsentPath*> none;
      scan(each, Wish::included, false, names, none);
      prune(each);
    }
    return is_open(each);
  }

  void send_ignored() {
    // Each directory has its own limit of names, so that a large one costs the others nothing.
    constexpr std::uint64_t max_directories = 1000;
    std::uint64_t all_names = 4 * artifact::max_project_files;
    std::vector<UnsentPath*> candidates;
    for (UnsentPath& top : tops_) {
      if (ignored_[top.top].kind != Ignored::Kind::ignored) continue;
      const std::uint64_t granted = std::min(all_names, artifact::max_project_files);
      Allowance names{granted, max_directories};
      std::vector<UnsentPath*> others;
      if (scan(top, Wish::none, true, names, others)) candidates.append_range(others);
      all_names -= granted - names.files;
    }
    if (!rules_.is_private() ||
        (std::holds_alternative<Array>(job_.shape) && count_tasks(job_.shape) > 1))
      return;
    std::erase_if(candidates, [&](UnsentPath* each) { return !is_open(*each); });
    std::ranges::stable_sort(candidates, {},
                             [](const UnsentPath* each) { return each->entry->size_bytes; });
    Allowance small{artifact::max_project_files, artifact::max_project_bytes};
    for (UnsentPath* each : candidates)
      if (!each->is_placeholder && small.take(1, each->entry->size_bytes)) send(*each);
  }

  /// Adds the row for a path. `link` is that of WithheldRow.
  void add_row(UnsentPath& each, std::uint32_t link, std::uint32_t remedy_level) {
    const artifact::Entry& entry = *each.entry;
    // These have no content to withhold.
    if (link == 0 &&
        (entry.type == artifact::EntryType::symlink || (!each.is_folder && entry.size_bytes == 0)))
      return send(each);
    if (!each.is_folder) has_withheld_.insert(each.top);
    row_of_[&each] = rows_.size();
    rows_.push_back({each.is_folder ? WithheldRow::Kind::directory : WithheldRow::Kind::file,
                     each.path, entry.size_bytes, entry.mtime_ns, entry.mode,
                     link != 0 ? each.depth : remedy_level, link});
  }

  /// Adds the rows for a directory's names, or for a sample, and appends its directories to `next`.
  void withhold_names(UnsentPath& directory, std::uint32_t link, std::vector<UnsentPath*>& next) {
    if (!directory.children.empty() && inner_left_ > 0)
      directory.list_rare_names(rare_search_left_);
    std::vector<UnsentPath*> children;
    for (UnsentPath& child : directory.children)
      if (child.fate == Fate::open) children.push_back(&child);
    const auto is_there = [&](UnsentPath* each) { return is_selected(each->path); };
    const auto count =
        children.size() - static_cast<std::size_t>(std::ranges::count_if(children, is_there));
    if (!directory.is_listed || count > inner_left_) {
      diversify(children);
      children.resize(std::min({children.size(), sample_names, inner_left_}));
      has_withheld_.insert(directory.top);
      rows_[row_of_.at(&directory)].kind =
          ignored_[directory.top].kind == Ignored::Kind::ignored || is_home_
              ? WithheldRow::Kind::sample
              : WithheldRow::Kind::excerpt;
    }
    for (UnsentPath* child : children) {
      if (!is_withheld(*child) || rows_.size() == artifact::max_withheld_rows) continue;
      add_row(*child, link, child->is_folder ? 0 : 1);
      inner_left_ -= std::min<std::size_t>(inner_left_, 1);
      if (child->is_folder) next.push_back(child);
    }
  }

  /// Adds the rows for the tops from `first` on, and returns those tops.
  std::vector<UnsentPath*> withhold_tops(std::size_t first, std::uint32_t link) {
    std::vector<UnsentPath*> tops;
    for (UnsentPath& top : tops_ | std::views::drop(first))
      if (top.fate == Fate::open) tops.push_back(&top);
    if (tops.size() > max_top_placeholders) diversify(tops);
    std::size_t room = std::min(max_top_placeholders, artifact::max_withheld_rows - rows_.size());
    std::map<std::string, int> counts;  // by pattern
    std::optional<std::string> crowded;
    std::erase_if(tops, [&](UnsentPath* top) {
      if (crowded || !is_withheld(*top)) return true;
      if (room-- == 0) crowded = ancestor_of(top->path, 1);
      ++counts[artifact::pattern_of_siblings(top->path)];
      return crowded.has_value();
    });
    for (UnsentPath* top : tops) {
      // One answer covers the shards of a data set.
      const std::string pattern = artifact::pattern_of_siblings(top->path);
      const bool has_company = !top->is_folder && !pattern.empty() && counts[pattern] > 1 &&
                               ignored_[top->top].kind == Ignored::Kind::ignored;
      add_row(*top, link, has_company ? 1 : 0);
      // git may ignore the whole directory, by a rule that is in no .gitignore.
      if (UnsentPath parent{std::string(ancestor_of(top->path, 1)),
                            std::string(ancestor_of(top->source, 1))};
          link == 0 && !split_level(parent.path).rest.empty() && !is_selected(parent.path) &&
          parent.examine())
        send(parent);
    }
    if (crowded && link == 0 && !split_level(*crowded).rest.empty()) {
      rows_.push_back({WithheldRow::Kind::excerpt, *crowded});
      --inner_left_;
    }
    return tops;
  }

  /// Goes through the tops from `first` on, level by level and small directories first.
  void withhold(std::size_t first, std::uint32_t link, bool shows_names = true) {
    std::vector<UnsentPath*> level = withhold_tops(first, link);
    std::erase_if(level, [](const UnsentPath* top) { return !top->is_folder; });
    while (!level.empty()) {
      if (shows_names && !is_home_)
        for (UnsentPath* directory : level) directory->list(inner_left_ + 1);
      std::ranges::stable_sort(level, {}, [](const UnsentPath* each) {
        return each->is_listed ? each->children.size() : SIZE_MAX;
      });
      for (UnsentPath* directory : std::exchange(level, {}))
        withhold_names(*directory, link, level);
    }
    row_of_.clear();
  }

  /// Returns the number for WithheldRow::link.
  std::uint32_t number_of_target(const std::string& target, bool is_own) {
    std::vector<OutwardLink>& links = *(*job_.spec.layout)->links;
    struct stat status = {};
    ::stat(target.c_str(), &status);
    const std::string directory(S_ISDIR(status.st_mode) ? target : ancestor_of(target, 1));
    auto found = std::ranges::find_if(links, [&](const OutwardLink& each) {
      return each.target == directory && each.identity.empty() != is_own;
    });
    if (found == links.end() && links.size() < OutwardLink::max_count) {
      const auto identity = is_own ? probe::identify_directory(directory) : std::nullopt;
      found = links.insert(found, {directory, identity ? identity->to_text() : ""});
      numbers_.try_emplace(status.st_dev, static_cast<std::uint32_t>(links.size()));
    }
    if (found != links.end()) return static_cast<std::uint32_t>(found - links.begin() + 1);
    // Beyond the limit, another directory of the same file system decides.
    return numbers_.try_emplace(status.st_dev, OutwardLink::max_count + 1).first->second;
  }

  void follow_link(const std::string& path, bool is_own) {
    const auto link =
        std::ranges::lower_bound(selection_.entries, path, {}, &artifact::Entry::path);
    std::error_code missing;
    const std::string target =
        std::filesystem::canonical(placed_path(request_.source, path).value_or(""), missing);
    const std::string top(ancestor_of(request_.source, project_levels(job_.spec)));
    if (link == selection_.entries.end() || link->path != path || missing ||
        path_inside(top, target))
      return;
    if (!link->link_target.starts_with('/')) link->link_target = target;
    if (rules_.is_private() || rows_.size() == artifact::max_withheld_rows) return;
    ignored_.push_back({path, std::filesystem::is_directory(target, missing),
                        "gpl, unless the worker has the link's target"});
    add_top(ignored_.size() - 1).source = target;
    // A cloned repository must not learn the names in the directory that its link leads to.
    withhold(tops_.size() - 1, number_of_target(target, is_own), is_own);
  }

  /// Drops the directories that had only stale files, and records the fates for --dry-run.
  void report() {
    std::set<std::string> used;
    for (WithheldRow& row : std::views::reverse(rows_))
      if (row.kind == WithheldRow::Kind::directory && rules_.had_stale_file(row.path) &&
          !used.contains(row.path))
        row.path.clear();
      else
        used.emplace(ancestor_of(row.path, 1));
    std::erase_if(rows_, [](const WithheldRow& row) { return row.path.empty(); });
    for (const UnsentPath& top : tops_)
      if (top.fate == Fate::absent || rules_.had_stale_file(top.path))
        ignored_[top.top].kind =
            has_withheld_.contains(top.top) ? ignored_[top.top].kind : Ignored::Kind::hidden;
      else if (top.fate == Fate::sent || (top.is_folder && !has_withheld_.contains(top.top)))
        ignored_[top.top].path.clear();
    std::erase_if(ignored_, [](const Ignored& each) { return each.path.empty(); });
    std::ranges::sort(ignored_, {}, &Ignored::path);
    selection_.ignored = std::move(ignored_);
  }

  const SubmissionRequest& request_;
  JobDescription& job_;
  artifact::Selection& selection_;
  UntrackedRules rules_;
  const bool is_home_;
  std::set<std::string> named_;  ///< by the command's arguments
  std::set<std::string> elsewhere_;
  std::vector<Ignored> ignored_;
  std::deque<UnsentPath> tops_;
  Allowance staged_{artifact::SelectionOptions().max_files, artifact::SelectionOptions().max_bytes};
  artifact::Selection sent_;     ///< relative to /
  std::set<std::string> links_;  ///< among those
  std::map<dev_t, std::uint32_t> numbers_;
  std::vector<WithheldRow> rows_;
  std::map<const UnsentPath*, std::size_t> row_of_;
  std::set<std::size_t> has_withheld_;  ///< rows of `ignored_`
  bool is_following_ = false;           ///< the tops stand for the targets of links
  std::size_t inner_left_ = max_inner_placeholders;
  std::size_t rare_search_left_ = 200'000;  ///< names
};

}  // namespace

std::vector<WithheldRow> decide_fates(SubmissionRequest& request, artifact::Selection& selection) {
  return FateFinder(request, selection).decide();
}

}  // namespace gpl::client
