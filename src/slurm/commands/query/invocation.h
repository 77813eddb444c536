#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/client/session.h"
#include "gpl/slurm/syntax/slurm_options.h"

/// The parts that squeue, sacct, sinfo, scancel and scontrol share.
namespace gpl::slurm_commands {

inline constexpr const char* default_partition = "main";
inline constexpr const char* cluster_name = "gpl";

/// Parses the arguments, handles --help and --version, and calls `body`. Returns its
/// exit code, or 1 after printing an error. `operands` appears in the help; "": there are none.
int run_query_command(std::string_view program, slurm::OptionSyntax syntax,
                      std::string_view operands, const std::vector<std::string>& arguments,
                      Result<int> (*body)(const cli::ParsedOptions&));

/// Prints a message to stderr without a prefix, as Slurm does for some errors. Returns 1.
int fail_plainly(std::string_view message);

/// The non-empty, comma-separated items of all occurrences of an option.
std::vector<std::string> list_option(const cli::ParsedOptions& options, std::string_view name);
/// The option's value, or else the variable's unless that is empty.
std::optional<std::string> option_or_variable(const cli::ParsedOptions& options,
                                              std::string_view name, const char* variable);

/// Returns the response to each request. Fails if the peer stops responding for 30 seconds.
Result<std::vector<wire::Answer>> send_requests(client::Session& session,
                                                const std::vector<wire::Question>& requests);

/// Any response but a `Response` is an error.
template <class Response>
Result<Response> send_request(client::Session& session, const wire::Question& request) {
  Result<std::vector<wire::Answer>> responses = send_requests(session, {request});
  if (!responses.ok()) return responses.error();
  if (auto* response = std::get_if<Response>(&responses.value().front()))
    return std::move(*response);
  return client::Session::unexpected(responses.value().front());
}

}  // namespace gpl::slurm_commands
