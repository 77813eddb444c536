#include "gpl/client/fetch_attachment.h"

namespace gpl::client {

Result<std::string> fetch_attachment(Session& session, JobId job, std::string_view path) {
  for (std::string bytes;;) {
    const auto piece = session.ask_for<wire::FilePiece>(
        wire::FetchFile{job, {}, std::string(path), bytes.size(), wire::piece_limit_bytes});
    if (!piece.ok()) return piece.error();
    bytes += piece.value().data;
    if (piece.value().last || piece.value().data.empty()) return bytes;
  }
}

}  // namespace gpl::client
