#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "dev/sync_protocol.h"
#include "gpl/client/voice.h"
#include "gpl/dev/sync_record.h"

namespace gpl::dev {

/// The value of SyncRecord::File::stamp for an entry that is about to be read.
std::string stamp_of(const artifact::Entry& entry);
std::string local_path_of(const std::string& root, const artifact::Entry& entry);

/// Offers the local changes to a receiver, over one connection. All calls block.
class SyncSender {
 public:
  /// The arguments must outlive it.
  SyncSender(int socket, SyncRecord& record, const client::Voice& voice)
      : socket_(socket), input_(socket), record_(record), voice_(voice) {}

  /// Waits for the receiver. Returns false if the connection ends first.
  bool greet();
  /// Sends the differences between `entries` and the record. A version that was refused is offered
  /// again only with `retries`. Code::busy if the connection has ended.
  Status push(const std::vector<artifact::Entry>& entries, bool retries);
  /// Runs a command in the session and returns its output. If it fails, the error has the first
  /// line of its messages. Code::busy if the connection has ended.
  Result<std::string> run(const std::vector<std::string>& arguments, std::string_view input);
  bool can_read() const { return input_.ok(); }

 private:
  struct Offer {
    std::string path;
    const artifact::Entry* entry;  ///< null for a deletion
    std::string stamp;
    std::string content;
    std::string replaces = {};
  };
  struct Refusal {
    std::string stamp;
    std::string content;
    std::string message;
  };

  std::vector<Offer> find_deletions(const std::vector<artifact::Entry>& entries) const;
  void add_changes(const std::vector<artifact::Entry>& entries, std::vector<Offer>& offers);
  bool exchange(std::span<const Offer> offers);
  bool send_bytes(const artifact::Entry& entry) const;
  /// Returns true if the receiver wants the bytes.
  bool read_verdict(const Offer& offer);
  void refuse(const Offer& offer, const std::string& reason);
  void report();

  int socket_;
  FieldReader input_;
  SyncRecord& record_;
  const client::Voice& voice_;
  std::map<std::string, Refusal> refused_;
  std::vector<std::string> synced_;    ///< paths that are not yet reported
  std::vector<std::string> problems_;  ///< likewise
  std::vector<std::string> last_reported_;
  Instant last_reported_at_;
};

}  // namespace gpl::dev
