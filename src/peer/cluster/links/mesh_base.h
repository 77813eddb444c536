#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/posix/loop.h"
#include "peer/cluster/links/mesh.h"

namespace gpl::peer {

/// What the parts of a Mesh share. Any callback may drop the Mesh: the parts then stay until it
/// has returned, and do nothing more.
struct MeshBase : std::enable_shared_from_this<MeshBase> {
  MeshBase(posix::Loop& on, MeshOptions given, std::function<void(const std::string&)> tell)
      : loop(on), options(std::move(given)), tell_note(std::move(tell)) {}

  void note(const std::string& text) const {
    if (!closed && tell_note) tell_note(text);
  }
  void note_once(const std::string& text) { note_once(text, text); }
  /// `about`: what is told once, however the text differs.
  void note_once(const std::string& text, const std::string& about) {
    constexpr std::size_t most_noted = 256;
    if (noted.size() >= most_noted) noted.clear();
    if (noted.insert(about).second) note(text);
  }

  Result<MemberRole> admit(const auth::KeyBytes& key, bool is_signed) const {
    return admit_machine(roster, auth::bytes_of(key), is_signed, posix::wall_clock());
  }
  /// Once there are members, every peer supports their handshake, and some have no shared key.
  auth::Call call(auth::Purpose purpose) const {
    auth::Call made = options.call(purpose);
    if (!roster.is_in_use() && options.key.role() == auth::Role::peer) return made;
    made.role = auth::Role::member;
    made.trusts = [weak = weak_from_this()](const auth::KeyBytes& key, bool is_signed) {
      const auto self = weak.lock();
      return self && self->admit(key, is_signed).ok();
    };
    return made;
  }

  /// `f` for whatever comes back later.
  template <class F>
  auto weakly(F f) {
    return [weak = weak_from_this(), f = std::move(f)](auto&&... args) mutable {
      const auto self = weak.lock();
      if (self && !self->closed) f(std::forward<decltype(args)>(args)...);
    };
  }

  posix::Loop& loop;
  const MeshOptions options;
  Roster roster = options.roster;
  const std::function<void(const std::string&)> tell_note;
  std::set<std::string> noted;
  bool closed = false;
};

}  // namespace gpl::peer
