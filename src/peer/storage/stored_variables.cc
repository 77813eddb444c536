#include "peer/storage/stored_variables.h"

#include <utility>

#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/posix/record.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_cached_variables = 128;
constexpr std::size_t max_variables_bytes = 2 * max_packed_environment_bytes;

Result<std::string> read_variables_file(const artifact::ChunkStore& store, const ContentId& tree) {
  const Error damaged{Code::invalid, "their file is damaged"};
  const std::optional<artifact::Digest> id = artifact::Digest::from_bytes(tree);
  const Result<artifact::Manifest> manifest = id ? store.tree(*id) : damaged;
  if (!manifest.ok()) return manifest.error();
  const artifact::TreeEntry* file = manifest.value().find("variables");
  if (file == nullptr || file->chunks.size() != 1) return damaged;
  const Result<artifact::Chunk> chunk = store.any_chunk(file->chunks.front());
  if (!chunk.ok()) return chunk.error();
  return std::string(chunk.value().bytes());
}

}  // namespace

std::string encode_variables(const JobSpec& spec) {
  posix::Record record;
  for (const auto& [name, value] : spec.env)
    if (!is_public_variable(name)) record.add("value", value);
  if (const CallerState* caller = spec.caller->get()) {
    record.add("inherited", caller->variables);
    for (const std::string& name : caller->withheld) record.add("withheld", name);
    record.add("unsent", caller->unsent_programs);
    record.add("accelerate", caller->accelerate_config);
  }
  return record.pairs().empty() ? "" : record.encode();
}

Status restore_variables(JobSpec& spec, std::string_view plain) {
  const Result<posix::Record> record = posix::Record::decode(plain);
  if (!record.ok()) return record.error();
  std::vector<std::string> values = record.value().all("value");
  const auto is_private = [](const auto& each) { return !is_public_variable(each.name); };
  if (std::ranges::count_if(spec.env, is_private) < std::ssize(values))
    return Error{Code::invalid, "the encrypted values do not match the job's variables"};
  auto next = values.begin();
  for (EnvironmentVariable& each : spec.env)
    if (is_private(each) && next != values.end()) each.value = std::move(*next++);
  if (std::vector<std::string> inherited = record.value().all("inherited"); !inherited.empty())
    *spec.caller = CallerState{.variables = std::move(inherited.front()),
                               .withheld = record.value().all("withheld"),
                               .unsent_programs = std::string(record.value().get("unsent")),
                               .accelerate_config = std::string(record.value().get("accelerate"))};
  spec.variables_tree->clear();
  return success();
}

Result<std::shared_ptr<const StoredVariables::Tree>> StoredVariables::encrypt(
    const std::string& plain) {
  if (const auto known = encrypted_.find(plain); known != encrypted_.end()) return known->second;
  if (plain.size() > max_variables_bytes)
    return Error{Code::too_large, "the job's variables exceed " +
                                      format_memory_size(max_variables_bytes) +
                                      ". Put long values into a file in the job's directory"};
  const artifact::Chunk content = artifact::Chunk::of(deps_.keys.encrypt_file(plain));
  artifact::TreeEntry file;
  file.path = "variables";
  file.mode = 0600;
  file.size_bytes = content.bytes().size();
  file.chunks = {content.id()};
  artifact::Manifest manifest{{std::move(file)}};
  const Result<std::string> encoded = artifact::encode_manifest(manifest);
  if (!encoded.ok()) return encoded.error();
  const ContentId id(artifact::digest_of(encoded.value()).bytes());
  remember(id, plain);
  return encrypted_[plain] = std::make_shared<const Tree>(id, std::move(manifest), content);
}

void StoredVariables::find(const JobRecord& job, bool asks_peers, Found found) {
  const Search search(*job.description->spec.variables_tree, asks_peers);
  // The variables of an ended job go with its files, even if another job has the same.
  const bool is_kept = !job.has_ended() || !deps_.trees.is_restored() ||
                       deps_.trees.is_pinned_for(job.id, search.first);
  const Error gone{Code::not_found, "they are no longer stored"};
  if (const auto known = decrypted_.find(search.first); is_kept && known != decrypted_.end())
    return found(std::string(known->second));
  const std::vector<PeerId> peers = asks_peers
                                        ? deps_.mesh.trusted(job.submitter.peer, *job.input_copies)
                                        : std::vector<PeerId>();
  const auto ask = [this, peers, gone, request = job.request](const Found& done) {
    if (peers.empty()) return done(gone);
    deps_.far.ask_in_turn<wire::SecretsAre>(
        peers, wire::AskSecrets{request, false, true},
        // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the functions own what they hold
        ticket_.guard([done, gone](PeerId, const Result<wire::SecretsAre>& response) {
          if (!response.ok()) return done(response.error());
          response.value().secrets.size() == 1 ? done(response.value().secrets.front().value)
                                               : done(gone);
        }));
  };
  if (!is_kept) return ask(found);
  std::vector<Found>& waiting = waiting_[search];
  waiting.push_back(std::move(found));
  if (waiting.size() > 1) return;
  deps_.pool.ask(
      ticket_,
      [&store = deps_.store, tree = search.first] { return read_variables_file(store, tree); },
      [this, search, ask](const Result<std::string>& file) {
        if (const auto plain = file.ok() ? deps_.keys.decrypt_file(file.value()) : std::nullopt)
          return finish(search, *plain);
        ask([this, search](const Result<std::string>& plain) { finish(search, plain); });
      });
}

void StoredVariables::remember(const ContentId& tree, const std::string& plain) {
  if (decrypted_.size() >= max_cached_variables) {
    decrypted_.clear();
    encrypted_.clear();
  }
  decrypted_[tree] = plain;
}

void StoredVariables::finish(const Search& search, const Result<std::string>& plain) {
  if (plain.ok()) remember(search.first, plain.value());
  const auto waiting = waiting_.extract(search);
  for (const Found& found : waiting.mapped()) found(plain);
}

}  // namespace gpl::peer
