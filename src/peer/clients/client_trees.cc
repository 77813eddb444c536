#include "peer/clients/client_trees.h"

#include <utility>

#include "gpl/core/copies.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/scheduler.h"
#include "gpl/posix/clock.h"
#include "peer/clients/client_session.h"
#include "peer/clients/jobs/admission.h"

namespace gpl::peer {

TreeIntake& ClientTrees::intake() {
  if (!intake_)
    intake_ = std::make_unique<TreeIntake>(
        context_.pool, context_.chunks, context_.pins, session_.number_,
        [this](bool high) { high ? session_.pause() : session_.connection_->resume(); });
  return *intake_;
}

bool ClientTrees::has_access(const ContentId& tree) {
  if (session_.has_every_right() || kept_.contains(tree) || of_own_jobs_.contains(tree))
    return true;
  if (!context_.trees.is_input_of(tree, [&](const JobRecord& job) { return session_.owns(job); }))
    return false;
  of_own_jobs_.insert(tree);
  return true;
}

void ClientTrees::check_access(std::vector<ContentId> trees,
                               const std::function<void(bool)>& done) {
  std::erase_if(trees, [&](const ContentId& tree) { return has_access(tree); });
  trees.empty() ? done(true) : context_.uploads.has_all(session_.submitter(), trees, done);
}

void ClientTrees::store(std::function<Result<ContentId>(artifact::Intake&)> write,
                        Pool::Length length, const std::function<void(Result<ContentId>)>& done) {
  // The intake protects the new tree from collection until it is pinned.
  const auto writer = std::make_shared<std::optional<artifact::Intake>>();
  const auto work = [&store = context_.chunks, write = std::move(write),
                     writer]() -> Result<ContentId> {
    Result<artifact::Intake> opened = store.intake();
    if (!opened.ok()) return opened.error();
    return write(writer->emplace(std::move(opened).value()));
  };
  const auto pin = [this, writer, done](const Result<ContentId>& tree) {
    if (!tree.ok()) return done(tree);
    context_.pulls.bring(
        tree.value(), std::nullopt, session_.number(),
        [writer, done, tree](const Status& pinned) { done(pinned.ok() ? tree : pinned.error()); },
        true);
  };
  context_.pool.ask(ticket_, work, pin, length);
}

void ClientTrees::merge(const TreeOverlay& overlay, PeerId holder,
                        const std::function<void(Result<ContentId>)>& done) {
  const auto write = [&chunks = context_.chunks, overlay](artifact::Intake& writer) {
    return store_overlay(chunks, writer, overlay);
  };
  std::vector<ContentId> trees = {overlay.base, overlay.added};
  std::erase(trees, ContentId());
  context_.pulls.bring_all(std::move(trees), holder, session_.number(),
                           ticket_.guard([this, write, done](const Status& fetched) {
                             fetched.ok() ? store(write, Pool::Length::lengthy, done)
                                          : done(fetched.error());
                           }),
                           holder == context_.local.identity.peer);
}

void ClientTrees::store_variables(const std::string& plain,
                                  const std::function<void(Result<ContentId>)>& done) {
  const auto encrypted = context_.variables.encrypt(plain);
  if (!encrypted.ok()) return done(encrypted.error());
  const ContentId& id = encrypted.value()->id;
  if (!awaiting_variables_.contains(id) && (kept_.contains(id) || context_.trees.is_pinned(id)))
    return done(id);
  auto& waiting = awaiting_variables_[id];
  waiting.push_back(done);
  if (waiting.size() > 1) return;
  const auto write = [tree = encrypted.value()](artifact::Intake& writer) -> Result<ContentId> {
    if (Status put = writer.put(tree->content); !put.ok()) return put.error();
    if (const auto put = writer.put_tree(tree->manifest); !put.ok()) return put.error();
    if (const auto committed = writer.commit(); !committed.ok()) return committed.error();
    return tree->id;
  };
  store(write, Pool::Length::brief, ticket_.guard([this, id](const Result<ContentId>& tree) {
    if (tree.ok()) kept_.insert(id);
    const auto callbacks = awaiting_variables_.extract(id);
    for (const auto& callback : callbacks.mapped()) callback(tree);
  }));
}

void ClientTrees::refuse_as_full(const OpenQuestion& question, const Error& shortage) {
  session_.answer(question, disk_full_refusal(context_.local.identity, shortage));
}

/// The target is the peer that would get the first copy if the job were submitted now.
void ClientTrees::start_forward(const Requirement& needs, std::uint64_t bytes) {
  const SessionContext& cluster = session_.context_;
  const ClusterState* state = cluster.replicated.state();
  if (state == nullptr || !validate(needs).ok()) return;
  JobDescription job;
  job.requirement = needs;
  job.submitted_by = session_.user_name();
  const Submitter& owner = session_.submitter();
  PeerId preferred = cluster.replicated.consensus().facts().leader;
  std::set<PeerId> workers;
  for (const command::Placing& placing :
       place_at_submit(*state, job, posix::wall_clock(), {}, owner.peer, person_of(owner, job))) {
    workers.insert(placing.peer);
    if (placing.peer != context_.local.identity.peer) preferred = placing.peer;
  }
  intake().unpacks_early =
      workers.contains(context_.local.identity.peer) && context_.pulls.has_spare_room(bytes);
  // Machines with the role worker are not among the trusted ones.
  const std::vector<PeerId> peers = first_copy_candidates(*state, cluster.mesh.trusted(preferred));
  if (peers.empty() || bytes == 0) return;
  posix::Loop& loop = context_.local.loop;
  forward_ =
      std::make_unique<UploadForward>(loop, context_.pool, connect_by_mesh(loop, cluster.mesh),
                                      peers.front(), bytes, workers.contains(peers.front()));
  intake().on_bundle = [this](auto chunks, const auto& position) {
    if (forward_) forward_->add({std::move(chunks), position});
  };
}

void ClientTrees::ask(const OpenQuestion& question, wire::AskChunks& asked) {
  if (*asked.forward_for && !session_.caller().is_peer) {
    start_forward(**asked.forward_for, *asked.upload_bytes);
    return session_.answer(question, wire::ChunksMissing{});
  }
  // A forwarded upload may never be used, so nothing is evicted for it.
  if (session_.caller().is_peer && *asked.upload_bytes > 0) {
    if (!context_.pulls.has_spare_room(*asked.upload_bytes))
      return session_.refuse(question, Error{Code::io, "the disk has no space to spare"});
    if (!intake_) context_.pulls.add_forwarded(intake().allow_take_over());
    intake_->unpacks_early = asked.forward_for->has_value();
    return find_missing(question, std::move(asked.chunks));
  }
  InputEviction& eviction = context_.eviction;
  if (asked.chunks.empty()) {
    const std::uint64_t bytes = std::min(*asked.upload_bytes, std::uint64_t{1} << 60U);
    const auto respond = [this, question, bytes] {
      if (const auto full = context_.disk.lacks_room(bytes)) return refuse_as_full(question, *full);
      session_.answer(question, wire::ChunksMissing{{}, context_.disk.usable_bytes()});
    };
    const bool may_help = context_.disk.lacks_room(bytes) && bytes < context_.disk.total_bytes();
    return may_help ? eviction.make_room(bytes, ticket_.guard(respond)) : respond();
  }
  if (!eviction.is_due()) return find_missing(question, std::move(asked.chunks));
  eviction.make_room(0, ticket_.guard([this, question, chunks = std::move(asked.chunks)] {
    find_missing(question, chunks);
  }));
}

void ClientTrees::find_missing(const OpenQuestion& question, std::vector<ContentId> chunks) {
  if (const auto full = context_.disk.shortage()) return refuse_as_full(question, *full);
  intake().ask(std::move(chunks),
               session_.guarded([this, question](Result<std::vector<ContentId>> missing) {
                 if (!missing.ok()) return session_.refuse(question, missing.error());
                 session_.answer(question, wire::ChunksMissing{std::move(missing).value()});
               }));
}

void ClientTrees::put(wire::PutChunks& asked) {
  if (!failed_) failed_ = context_.disk.shortage();
  if (!failed_) intake().put(std::move(asked.bundle), *asked.file, *asked.index);
}

void ClientTrees::put(const wire::PutManifest& asked) { intake().put_manifest(asked.piece); }

void ClientTrees::commit(const OpenQuestion& question) {
  if (forward_) forward_->stop();
  if (intake_) intake_->unpacks_early = false;
  if (failed_) {
    forward_.reset();
    refuse_as_full(question, *std::exchange(failed_, std::nullopt));
    kept_.clear();
    return intake_.reset();
  }
  intake().commit(session_.guarded([this, question](Result<TreeIntake::Answer> committed) {
    forward_.reset();
    if (const auto full = context_.disk.shortage(); full && !committed.ok())
      return refuse_as_full(question, *full);
    if (!committed.ok()) return session_.refuse(question, committed.error());
    if (const auto* kept = std::get_if<wire::TreeKept>(&committed.value());
        kept != nullptr && kept_.insert(kept->tree).second && !session_.has_every_right())
      context_.uploads.add(session_.submitter(), kept->tree);
    std::visit([&](auto& told) { session_.answer(question, std::move(told)); }, committed.value());
  }));
}

/// The manifest is kept while it is asked for, piece by piece.
void ClientTrees::fetch(const OpenQuestion& question, const wire::FetchManifest& asked) {
  const auto id = artifact::Digest::from_bytes(asked.tree);
  if (!id) return session_.refuse(question, Error{Code::invalid, "invalid tree hash"});
  const auto piece = [this, question, offset = asked.offset] {
    if (!manifest_ || offset > manifest_->size())
      return session_.refuse(question,
                             Error{Code::invalid, "the offset is beyond the end of the manifest"});
    wire::TreePiece told{manifest_->substr(offset, wire::piece_limit_bytes), false};
    told.last = offset + told.data.size() == manifest_->size();
    session_.answer(question, std::move(told));
  };
  if (manifest_ && manifest_of_ == asked.tree) return piece();
  context_.pool.ask(
      ticket_, [&store = context_.chunks, id = *id] { return store.encoded_tree(id); },
      [this, question, tree = asked.tree, piece](Result<std::string> read) {
        if (!read.ok()) return session_.refuse(question, read.error());
        manifest_of_ = tree;
        manifest_ = std::make_shared<const std::string>(std::move(read).value());
        piece();
      });
}

void ClientTrees::fetch(const OpenQuestion& question, wire::FetchChunks& asked) {
  context_.pulls.serves(asked.transfer);
  ReadBudget& budget = *session_.context_.read_budget;
  const bool is_far = session_.connection_->crosses_network();
  context_.pool.ask(
      ticket_,
      [&store = context_.chunks, ids = std::move(asked.chunks), is_far,
       level = budget.compression.level()]() -> Result<ByteChain> {
        artifact::Bundle bundle;
        for (const ContentId& name : ids) {
          const auto id = artifact::Digest::from_bytes(name);
          if (!id) return Error{Code::invalid, "invalid chunk hash"};
          const Result<artifact::Chunk> stored = store.any_chunk(*id);
          if (!stored.ok()) return stored.error();
          if (!bundle.has_room_for(stored.value()))
            return Error{Code::too_large, "the requested chunks do not fit into one bundle"};
          bundle.add(stored.value());
        }
        return bundle.close(is_far, level);
      },
      [this, question, is_far, &budget](Result<ByteChain> read) {
        if (!read.ok()) return session_.refuse(question, read.error());
        if (is_far) budget.sent(read.value().size());
        session_.answer(question, wire::ChunksAre{std::move(read).value()});
      },
      Pool::length_of(asked.transfer.all_bytes));
}

/// Only a job's is known to be whole without a look at all its chunks, and not once the store has
/// found damage.
void ClientTrees::look_for(const OpenQuestion& question, const wire::AskTree& asked) {
  if (!context_.trees.is_pinned(asked.tree) || context_.chunks.has_missed_content() ||
      (session_.caller().is_peer && context_.eviction.is_running()) || !has_access(asked.tree))
    return session_.answer(question, wire::Done{});
  session_.answer(question, wire::TreeKept{asked.tree});
}

void ClientTrees::tell_parts(const OpenQuestion& question, const wire::AskParts& asked) {
  const auto id = artifact::Digest::from_bytes(asked.tree);
  if (!id) return session_.refuse(question, Error{Code::invalid, "invalid tree hash"});
  if (auto marks = context_.pulls.marks_of(asked.tree))
    return session_.answer(question, wire::PartsAre{false, std::move(*marks)});
  context_.pool.ask(
      ticket_, [&store = context_.chunks, id = *id] { return store.is_whole(id); },
      [this, question](const Result<bool>& whole) {
        session_.answer(question, wire::PartsAre{whole.ok() && whole.value(), {}});
      },
      Pool::Length::lengthy);
}

}  // namespace gpl::peer
