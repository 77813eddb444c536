#pragma once

#include <optional>
#include <string>

#include "gpl/artifact/manifest.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/session.h"

namespace gpl::client {

/// One tree's way into the store of the peer at the other end of a session, for as long as that
/// connection lives: Code::busy once it is another one.
class TreeUpload : public artifact::ChunkSink {
 public:
  /// `name`: for a person who looks on.
  TreeUpload(Session& session, const std::string& name, const Voice& voice)
      : session_(session),
        connection_(session.connection()),
        what_("taking " + name),
        line_(voice.shows_progress()) {}

  Result<std::vector<artifact::Digest>> missing(const std::vector<artifact::Digest>& ids) override;
  Status put(const artifact::Chunk& chunk) override;
  Result<bool> has_all_of(const artifact::Manifest& manifest) override;
  void progressed(std::uint64_t read_bytes, std::uint64_t all_bytes) override;
  /// Puts the manifest of what was put. Code::busy also when the peer lacks chunks of it after all.
  Result<ContentId> commit(const artifact::Manifest& manifest);

 private:
  Status still_there() const;
  Status send(const wire::Question& piece);
  Status send_bundle();

  Session& session_;
  std::uint32_t connection_;
  artifact::Bundle bundle_;
  std::optional<ContentId> kept_;  ///< the peer had it all
  std::string what_;
  TransferLine line_;
};

}  // namespace gpl::client
