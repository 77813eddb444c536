#include "client/downloads/chunk_download.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/job_paths.h"
#include "gpl/posix/file.h"
#include "gpl/transfer/directory_target.h"
#include "gpl/transfer/download.h"

namespace gpl::client {

transfer::Failures download_chunks(Session& session, JobId job, bool is_source,
                                   std::span<const WantedFile> wanted, const Landing& landing,
                                   TransferLine& line, const bool& interrupted) {
  const std::size_t count = wanted.size();
  const auto fail_all = [count](Code code, const std::string& reason) {
    return transfer::Failures(count, Error{code, reason});
  };
  if (count == 0) return {};
  Result<posix::Fd> root = posix::open_folder(landing.path());
  if (!root.ok()) return fail_all(Code::io, "cannot be written: " + root.error().message);
  std::vector<std::string> paths;
  paths.reserve(count);
  transfer::Files files;
  files.reserve(count);
  for (const WantedFile& file : wanted) {
    paths.push_back(file.path);
    files.push_back(*file.listed);
  }

  std::list<std::future<void>> threads;  // joined when this function returns
  const auto offload = [&](transfer::Download::Task work, transfer::Download::Task done) {
    threads.remove_if([](const std::future<void>& thread) {
      return thread.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    });
    threads.push_back(std::async(
        std::launch::async,
        [&loop = session.loop(), work = std::move(work), done = std::move(done)]() mutable {
          std::exchange(work, nullptr)();
          loop.post(std::move(done));
        }));
  };
  std::list<Asked> requests;
  const auto request = [&](wire::FetchChunks fetch, transfer::Download::Response respond) {
    fetch.results->value().source = is_source;
    requests.push_back(
        session.ask(std::move(fetch), [respond = std::move(respond)](wire::Answer&& answer) {
          auto* chunks = std::get_if<wire::ChunksAre>(&answer);
          chunks != nullptr ? respond(std::move(*chunks)) : respond(Session::unexpected(answer));
        }));
  };
  const auto progress = [&](const std::string& path, std::uint64_t done, std::uint64_t all) {
    line.show(relative_path(path), done, all);
  };

  std::optional<transfer::Failures> failures;
  const transfer::Download download(
      {session.loop(), request, offload, progress}, job, std::move(files),
      std::make_shared<transfer::DirectoryTarget>(std::move(root).value(), std::move(paths),
                                                  landing.is_resumed()),
      [&](transfer::Failures result) { failures = std::move(result); });
  const Status waited = session.run_until([&] { return failures || interrupted; });
  if (failures) return *std::move(failures);
  return fail_all(Code::busy, waited.ok() ? "was not downloaded: interrupted"
                                          : "cannot be downloaded: " + waited.error().message);
}

}  // namespace gpl::client
