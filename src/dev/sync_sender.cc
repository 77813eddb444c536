#include "dev/sync_sender.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>

#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::dev {
namespace {

bool has_changed_since_scan(const std::string& root, const artifact::Entry& entry) {
  struct stat status {};
  return entry.type == artifact::EntryType::file &&
         (::lstat(local_path_of(root, entry).c_str(), &status) != 0 ||
          posix::mtime_ns(status) != entry.mtime_ns || posix::ctime_ns(status) != entry.ctime_ns);
}

}  // namespace

std::string stamp_of(const artifact::Entry& entry) {
  // A second change within the file system's resolution of time would leave the same status.
  constexpr Duration coarsest_resolution = seconds(2);
  if (entry.type == artifact::EntryType::directory) return "d";
  if (entry.type == artifact::EntryType::symlink) return "l" + entry.link_target;
  if (posix::wall_clock() < Instant{entry.ctime_ns / 1'000'000} + coarsest_resolution) return "";
  return std::to_string(entry.inode) + " " + std::to_string(entry.size_bytes) + " " +
         std::to_string(entry.ctime_ns);
}

std::string local_path_of(const std::string& root, const artifact::Entry& entry) {
  return entry.source.empty() ? root + "/" + entry.path : entry.source;
}

// The start-up files of the account's shell may print something first.
bool SyncSender::greet() { return input_.field().ends_with(sync_command); }

/// A path that has merely become ignored stays. Files come before their directory.
std::vector<SyncSender::Offer> SyncSender::find_deletions(
    const std::vector<artifact::Entry>& entries) const {
  std::vector<Offer> offers;
  for (const auto& [path, file] : record_.files)
    if (struct stat status{};
        file.is_from_here &&
        !std::ranges::binary_search(entries, path, {}, &artifact::Entry::path) &&
        ::lstat((record_.root + "/" + path).c_str(), &status) != 0 &&
        (errno == ENOENT || errno == ENOTDIR))
      offers.push_back({path, nullptr, "", "", file.content + file.offered});
  std::ranges::reverse(offers);
  return offers;
}

void SyncSender::add_changes(const std::vector<artifact::Entry>& entries,
                             std::vector<Offer>& offers) {
  std::vector<Offer> changes;
  for (const artifact::Entry& entry : entries) {
    SyncRecord::File& file = record_.files[entry.path];
    Offer offer{entry.path, &entry, stamp_of(entry), ""};
    if (!offer.stamp.empty() && offer.stamp == file.stamp && file.offered.empty()) continue;
    if (const auto known = refused_.find(entry.path);
        known != refused_.end() && !offer.stamp.empty() && known->second.stamp == offer.stamp)
      offer.content = known->second.content;
    if (entry.type == artifact::EntryType::directory) offer.content = "d";
    if (offer.content.empty()) {
      Result<std::string> content = content_at(AT_FDCWD, local_path_of(record_.root, entry));
      if (!content.ok()) refuse(offer, content.error().message);
      offer.content = std::move(content).value_or("");
    }
    // The path may have changed its type since it was listed.
    if (offer.content.empty() ||
        offer.content.starts_with('l') != (entry.type == artifact::EntryType::symlink))
      continue;
    if (offer.content == file.content && file.offered.empty()) {
      file.stamp = offer.stamp;
      continue;
    }
    changes.push_back(std::move(offer));
  }
  // In this order, a download that wrote any of these contents is either announced or recorded.
  const std::set<std::string> announced = record_.read_announced();
  std::map<std::string, std::string> fetched = record_.read_fetched();
  for (Offer& offer : changes) {
    SyncRecord::File& file = record_.files[offer.path];
    const std::string& last = fetched[offer.path];
    const bool is_from_here = file.is_from_here && !file.content.empty();
    if (announced.contains(offer.path) ||
        (!last.empty() && has_changed_since_scan(record_.root, *offer.entry))) {
      if (file.content.empty() && file.offered.empty()) record_.files.erase(offer.path);
      continue;
    }
    // A downloaded log need not go back to the program that is still writing it. After a synced
    // edit, the same content means that the user has undone the edit.
    if ((offer.content == last || SyncRecord::large_file_stamp(*offer.entry) == last) &&
        (!is_from_here || record_.is_provisional(*offer.entry))) {
      file = {offer.stamp, offer.content, "", "", is_from_here};
      continue;
    }
    offer.replaces = file.content + file.offered + " " + last;
    offers.push_back(std::move(offer));
  }
}

Status SyncSender::push(const std::vector<artifact::Entry>& entries, bool retries) {
  std::vector<Offer> offers = find_deletions(entries);
  add_changes(entries, offers);
  std::erase_if(offers, [&](const Offer& offer) {
    const auto known = refused_.find(offer.path);
    return !retries && known != refused_.end() && known->second.content == offer.content;
  });
  bool is_connected = true;
  if (!offers.empty()) {
    // If a response is lost, the session may have either version, and neither is its own edit.
    for (const Offer& offer : offers)
      if (std::string& offered = record_.files[offer.path].offered;
          !offered.ends_with(" " + offer.content))
        offered += " " + offer.content;
    if (Status saved = record_.save(); !saved.ok()) return saved;
    for (std::size_t at = 0; is_connected && at < offers.size(); at += max_offers)
      is_connected =
          exchange(std::span(offers).subspan(at, std::min(max_offers, offers.size() - at)));
    if (Status saved = record_.save(); !saved.ok()) return saved;
  }
  report();
  return is_connected ? success() : Error{Code::busy, "the connection has ended"};
}

Result<std::string> SyncSender::run(const std::vector<std::string>& arguments,
                                    std::string_view input) {
  constexpr std::size_t max_message_bytes = 500;
  if (input.size() > max_run_bytes)
    return Error{Code::too_large, "the update exceeds " + format_file_size(max_run_bytes)};
  const std::string command = joined(arguments, std::string(1, '\0'));
  std::string request;
  append_fields(request, {run_request, std::to_string(command.size())});
  request += command;
  append_fields(request, {std::to_string(input.size())});
  if (posix::write_all(socket_, request).ok() && posix::write_all(socket_, input).ok()) {
    const std::string response = input_.field();
    std::string output = input_.sized_bytes();
    if (input_.ok() && response == verdict::applied) return output;
    if (output.empty()) output = "a command failed without a message";
    if (input_.ok())
      return Error{Code::io, output.substr(0, std::min(output.find('\n'), max_message_bytes))};
  }
  return Error{Code::busy, "the connection has ended"};
}

bool SyncSender::exchange(std::span<const Offer> offers) {
  std::string request;
  append_fields(request, {std::to_string(offers.size())});
  for (const Offer& offer : offers)
    append_fields(request, {offer.path, offer.replaces, offer.content});
  if (!posix::write_all(socket_, request).ok()) return false;
  std::vector<const Offer*> wanted;
  for (const Offer& offer : offers)
    if (read_verdict(offer)) wanted.push_back(&offer);
  for (const Offer* offer : wanted)
    if (offer->entry == nullptr || !send_bytes(*offer->entry)) return false;
  for (const Offer* offer : wanted) read_verdict(*offer);
  return input_.ok();
}

/// The receiver checks the hash, so a file that changes or cannot be read needs no handling here.
bool SyncSender::send_bytes(const artifact::Entry& entry) const {
  constexpr std::size_t piece_bytes = std::size_t{1} << 20U;
  std::string message;
  if (entry.type == artifact::EntryType::symlink) {
    append_fields(message, {entry.link_target});
    return posix::write_all(socket_, message).ok();
  }
  append_fields(message, {std::to_string(entry.mode)});
  const posix::Fd file(::open(local_path_of(record_.root, entry).c_str(),
                              O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  for (;; message.clear()) {
    const std::string piece = posix::read_bytes(file.get(), piece_bytes).value_or("");
    append_fields(message, {std::to_string(piece.size())});
    message += piece;
    const bool is_last = piece.size() < piece_bytes;
    if (is_last && !piece.empty()) append_fields(message, {"0"});
    if (!posix::write_all(socket_, message).ok()) return false;
    if (is_last) return true;
  }
}

bool SyncSender::read_verdict(const Offer& offer) {
  const std::string response = input_.field();
  const std::string detail = input_.field();
  if (!input_.ok() || response == verdict::stale) return false;
  if (response == verdict::wanted) return true;
  SyncRecord::File& file = record_.files[offer.path];
  if (response == verdict::applied || response == verdict::same) {
    refused_.erase(offer.path);
    if (offer.entry != nullptr ? !detail.empty() : file.content != "d")
      synced_.push_back(offer.path);
    const bool was_from_here = file.is_from_here && !file.content.empty();
    file = {offer.stamp, offer.content, "", detail, response == verdict::applied || was_from_here};
  } else if (response != verdict::edited) {
    refuse(offer, detail);
    return false;
  } else if (offer.entry != nullptr) {
    file.offered.clear();
    refuse(offer,
           "it was also edited in the session. 'gpl get' saves that version beside yours. To send "
           "yours, delete the file in the session");
  } else {
    problems_.push_back(offer.path + " stays in the session, because it was edited there");
  }
  if (offer.entry == nullptr) record_.files.erase(offer.path);
  return false;
}

void SyncSender::refuse(const Offer& offer, const std::string& reason) {
  Refusal& known = refused_[offer.path];
  if (known.content != offer.content || known.message != reason)
    problems_.push_back(offer.path + " is not synced: " + reason);
  known = {offer.stamp, offer.content, reason};
}

void SyncSender::report() {
  constexpr std::size_t max_named = 3;
  // If the output goes to a file in the project, such as nohup.out, each report causes a sync.
  const Instant now = posix::awake_clock();
  const bool repeats = synced_ == last_reported_ && now < last_reported_at_ + seconds(1);
  if (!synced_.empty() && !repeats) {
    last_reported_ = synced_;
    last_reported_at_ = now;
    voice_.say("synced " +
               (synced_.size() <= max_named ? in_words(synced_) : counted(synced_.size(), "file")));
  }
  for (const std::string& path : synced_)
    if (const std::string_view name = split_level(path).rest;
        name == "uv.lock" || name == "pixi.lock")
      voice_.say(path +
                 " has changed, but the session keeps its environment. Use 'pip install' there, or "
                 "start a new session");
  for (const std::string& problem : problems_) voice_.complain(problem);
  synced_.clear();
  problems_.clear();
}

}  // namespace gpl::dev
