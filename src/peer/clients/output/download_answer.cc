// Sends the content of output files.
#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "peer/clients/answers.h"
#include "peer/results/loose_files.h"

namespace gpl::peer {
namespace {

constexpr Duration download_timeout = seconds(60);
constexpr Duration download_retry_delay = milliseconds(500);

/// Reads the chunks here, or relays the request to their holder.
class ResultChunksAnswer : public AnsweringWith<DownloadContext> {
 public:
  ResultChunksAnswer(ClientSession& session, OpenQuestion question, const DownloadContext& context,
                     wire::FetchChunks request)
      : AnsweringWith(session, std::move(question), context), request_(std::move(request)) {}

  void begin() override {
    const PeerId holder = request_.results->value().holder;
    if (session().caller().is_peer || holder == context().local.identity.peer)
      return context().reader.read(std::move(request_), session().crosses_network(), ticket(),
                                   [this](Result<wire::ChunksAre> chunks) {
                                     chunks.ok() ? answer(std::move(chunks).value())
                                                 : refuse(chunks.error());
                                   });
    context().fetches.fetch(SharedFetches::Reader::client, request_,
                            guarded([this, holder](Result<wire::Answer> response) {
                              if (response.ok()) return answer(std::move(response).value());
                              if (response.error().code == Code::busy) return answer(wire::Again{});
                              refuse(Error{Code::not_found, "peer " + context().names.of(holder) +
                                                                ": " + response.error().message});
                            }));
  }

 private:
  wire::FetchChunks request_;
};

std::optional<PeerId> far_file(const ClientSession& session, JobId job, TaskId task,
                               const std::string& path) {
  const auto files = session.far_files.find(job);
  if (files == session.far_files.end()) return std::nullopt;
  const auto at = files->second.find({task, path});
  return at == files->second.end() ? std::nullopt : std::optional(at->second);
}

/// Sends a piece of a file from the peer that listed it to this session, or else from any peer.
/// This serves the files that have no manifest.
class FileAnswer : public AnsweringWith<DownloadContext> {
 public:
  FileAnswer(ClientSession& session, OpenQuestion question, const DownloadContext& context,
             wire::FetchFile asked)
      : AnsweringWith(session, std::move(question), context), asked_(std::move(asked)) {
    asked_.size_bytes = std::min(asked_.size_bytes, wire::piece_limit_bytes);
  }
  ~FileAnswer() override { context().far.forget(asked_there_); }

  void begin() override {
    if (const auto peer = far_file(session(), asked_.job, asked_.task, asked_.path))
      return ask(*peer);
    read_job_file(context().loose_files, asked_, ticket(), [this](Result<wire::FilePiece> piece) {
      if (piece.ok()) return send(std::move(piece).value());
      if (session().caller().is_peer || piece.error().code != Code::not_found ||
          context().results.newest_with(asked_.job, asked_.task, asked_.path))
        return refuse(piece.error());
      ask_others(piece.error());
    });
  }

 private:
  void send(wire::FilePiece piece) {
    if (!*asked_.only_digest) return answer(std::move(piece));
    context().loose_files.pool.ask(
        ticket(),
        [piece = std::move(piece)]() mutable {
          piece.digest = ContentId(artifact::digest_of(std::exchange(piece.data, {})).bytes());
          return std::move(piece);
        },
        [this](wire::FilePiece hashed) { answer(std::move(hashed)); });
  }

  void ask(PeerId peer) {
    asked_there_ = context().far.ask(peer, asked_, [this, peer](Result<wire::Answer> said) {
      if (!said.ok())
        return wait_or_refuse(
            {Code::io, "peer " + context().names.of(peer) + ": " + said.error().message});
      session().files_given_up_at.reset();
      answer(std::move(said).value());
    });
  }

  void wait_or_refuse(const Error& why) {
    std::optional<Moment>& until = session().files_given_up_at;
    if (!until) until = context().local.loop.now() + download_timeout;
    if (context().local.loop.now() >= *until) return refuse(why);
    again_ = context().local.loop.after(download_retry_delay, [this] { begin(); });
  }

  /// A client that has come back knows of files from its earlier connection.
  bool may_be_with_an_unlinked_peer() const {
    if (session().far_files.contains(asked_.job)) return false;
    return std::ranges::any_of(context().attempts.of(asked_.job), [this](const Fence& fence) {
      const PeerId worker = context().attempts.find(fence)->ran_on;
      return worker != PeerId{} && !context().mesh.is_up(worker);
    });
  }

  void ask_others(const Error& why_not_here) {
    // A worker could forge the file of a job that it never ran.
    const JobRecord* job = context().replicated.known_job(asked_.job);
    std::vector<PeerId> workers;
    if (job != nullptr)
      for (const JobWorker& worker : *job->attempt_peers) workers.push_back(worker.id);
    std::vector<PeerId> peers = context().mesh.up_among(workers);
    std::erase_if(peers, [&](PeerId peer) {
      return context().mesh.is_worker(peer) &&
             (job == nullptr || std::ranges::count(*job->attempt_peers, peer, &JobWorker::id) == 0);
    });
    context().far.ask_in_turn<wire::FilePiece>(
        std::move(peers), asked_,
        guarded([this, why_not_here, may_come = may_be_with_an_unlinked_peer()](
                    PeerId peer, Result<wire::FilePiece> piece) {
          if (!piece.ok()) return may_come ? wait_or_refuse(why_not_here) : refuse(why_not_here);
          session().far_files[asked_.job][{asked_.task, asked_.path}] = peer;
          answer(std::move(piece).value());
        }));
  }

  wire::FetchFile asked_;
  FarSessions::Number asked_there_ = 0;
  posix::Timer again_;
};

}  // namespace

void fetch_result_chunks(const DownloadContext& context, ClientSession& session,
                         const OpenQuestion& question, wire::FetchChunks& asked) {
  if (!session.may_change(question, asked.results->value().job)) return;
  session.work_on<ResultChunksAnswer>(question, context, std::move(asked));
}

void fetch_file(const DownloadContext& context, ClientSession& session,
                const OpenQuestion& question, wire::FetchFile& asked) {
  if (!session.may_change(question, asked.job)) return;
  session.work_on<FileAnswer>(question, context, std::move(asked));
}

}  // namespace gpl::peer
