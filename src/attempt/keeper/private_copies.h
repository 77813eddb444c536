#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "attempt/attempt_folders.h"
#include "attempt/keeper/copy_watch.h"
#include "attempt/keeper/kept_attempt.h"
#include "gpl/core/attempt.h"
#include "gpl/core/job.h"
#include "gpl/core/time.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::attempt {

/// The files that attempts begin with, a private copy each. A copy that a command has left as it
/// was is the next one's, at once; where there is none, the peer is asked for one. Tasks that come
/// one after the other have two copies, however many they are: that of the one that runs, and of
/// the next.
class PrivateCopies {
 public:
  using Attempts = std::map<Fence, std::unique_ptr<KeptAttempt>>;
  /// `ask`: for the files of an attempt, which `staged` answers.
  PrivateCopies(const Attempts& attempts, AttemptFolders& folders,
                std::function<void(const KeptAttempt&)> ask)
      : attempts_(attempts), folders_(folders), ask_(std::move(ask)) {}

  /// The attempt begins once it has its files.
  void await(const Fence& fence, std::vector<wire::Secret> secrets);
  /// It has no files yet.
  bool awaits(const Fence& fence) const {
    const auto waiting = awaiting_.find(fence);
    return waiting != awaiting_.end() && !waiting->second.watch;
  }
  /// The peer has made them: they are in the attempt's folder. Large ones are not for others.
  void staged(KeptAttempt& run, bool can_be_shared);
  /// The attempt has an overlay with an empty upper layer. If that stays empty, it leaves nothing.
  void has_bare_overlay(const Fence& fence) { bare_overlays_.insert(fence); }
  /// What was asked for is asked for again.
  void ask_again();
  /// Gives out what there is, and asks for what there is not. Whether it is to be called again
  /// soon, although nothing happens.
  bool step();

  /// The attempt is over. Whether it leaves nothing of its files to look at: it never had them, or
  /// has left them as they were, and they are another one's now.
  bool pass_on(Moment now, const KeptAttempt& run);
  /// What an attempt has made was taken out of its copy, and the rest is as it was. False: the copy
  /// stays where it is.
  bool take_back(Moment now, const AttemptFolder& folder, const ContentId& tree);
  void forget(const Fence& fence);
  /// The paths of copies, and of what comes with them, that nobody has wanted for a while, or of
  /// all: to be removed.
  std::vector<std::string> drop_idle(std::optional<Moment> now);

 private:
  struct Awaiting {
    std::vector<wire::Secret> secrets;
    bool asked = false;
    std::unique_ptr<CopyWatch> watch;  ///< being made: the files are there
  };
  using Waiting = std::map<Fence, Awaiting>::iterator;
  struct Idle {
    ContentId tree;  ///< AttemptMounts::copy_key
    AttemptFolder holder;
    std::unique_ptr<CopyWatch> watch;
    Moment until;
  };

  /// Returns false if the upper layer is not empty.
  bool set_overlay_aside(const AttemptFolder& folder);
  bool give_idle(Awaiting& awaiting, const KeptAttempt& run);
  void begin(Waiting waiting, std::unique_ptr<CopyWatch> watch);
  Waiting next_for(const KeptAttempt& run);
  bool keep(Moment now, const AttemptFolder& folder, const ContentId& tree,
            std::unique_ptr<CopyWatch> watch);

  const Attempts& attempts_;
  AttemptFolders& folders_;
  std::function<void(const KeptAttempt&)> ask_;
  std::map<Fence, Awaiting> awaiting_;
  std::map<Fence, std::unique_ptr<CopyWatch>> watches_;  ///< of attempts that have begun
  std::set<Fence> bare_overlays_;
  std::vector<std::string> spent_;  ///< the names of overlays that were set aside
  std::vector<Idle> idle_;          ///< the latest last
};

/// Fewer than `count` attempts of its placing come before it and are not over.
bool is_among_next(const PrivateCopies::Attempts& attempts, const Fence& fence, int count);
/// No attempt of its placing comes after this one.
Fence last_placed_with(const Fence& fence);

}  // namespace gpl::attempt
