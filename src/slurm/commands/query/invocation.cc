#include "slurm/commands/query/invocation.h"

#include <unistd.h>

#include <cstdlib>

#include "gpl/cli/output.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "slurm/commands/common.h"

namespace gpl::slurm_commands {

static int print_query_help(std::string_view program, slurm::OptionSyntax syntax,
                            std::string_view operands) {
  std::string text = "Usage: " + std::string(program) + " [OPTION...]";
  text.append(operands.empty() ? "" : " ").append(operands).append("\n\n");
  for (const std::string_view entry : split(syntax.names, ' ')) {
    std::string prefix = "      --";
    for (const std::string_view letter : split(syntax.letters, ' '))
      if (letter.substr(1) == entry.substr(0, entry.find('=')))
        prefix = std::string("  -") + letter.front() + ", --";
    text.append(prefix).append(entry).append(entry.ends_with('=') ? "VALUE\n" : "\n");
  }
  return cli::print(text + "\nThis command is part of gpl. See gpl-slurm(1).\n");
}

int run_query_command(std::string_view program, slurm::OptionSyntax syntax,
                      std::string_view operands, const std::vector<std::string>& arguments,
                      Result<int> (*body)(const cli::ParsedOptions&)) {
  const std::string names = std::string(syntax.names) + " clusters= help usage version";
  const std::string letters = std::string(syntax.letters) + " Mclusters Vversion";
  const Result<slurm::Arguments> parsed = slurm::parse_arguments({names, letters}, arguments);
  if (!parsed.ok())
    return fail(program, parsed.error().message + ". '" + std::string(program) +
                             " --help' lists the options that gpl supports");
  cli::ParsedOptions options{{}, parsed.value().rest};
  for (const auto& [name, value] : parsed.value().options) options.values[name].push_back(value);
  if (options.has("help") || options.has("usage"))
    return print_query_help(program, {names, letters}, operands);
  if (options.has("version")) return print_version();
  if (operands.empty() && !options.rest.empty())
    return fail(program, "Unrecognized option: " + options.rest.front());
  const Result<int> code = body(options);
  return code.ok() ? code.value() : fail(program, code.error().message);
}

int fail_plainly(std::string_view message) {
  for (const std::string_view line : split(message, '\n'))
    (void)posix::write_all(STDERR_FILENO, printable(line) + "\n");
  return 1;
}

std::vector<std::string> list_option(const cli::ParsedOptions& options, std::string_view name) {
  std::vector<std::string> items;
  for (const std::string& value : options.all(name))
    for (const std::string_view item : split(value, ','))
      if (!item.empty()) items.emplace_back(item);
  return items;
}

std::optional<std::string> option_or_variable(const cli::ParsedOptions& options,
                                              std::string_view name, const char* variable) {
  if (options.has(name)) return options.last(name);
  const char* value = std::getenv(variable);
  if (value == nullptr || *value == '\0') return std::nullopt;
  return value;
}

Result<std::vector<wire::Answer>> send_requests(client::Session& session,
                                                const std::vector<wire::Question>& requests) {
  constexpr std::size_t max_in_flight = 64;
  std::vector<wire::Answer> responses(requests.size());
  for (std::size_t sent = 0, received = 0; sent < requests.size();) {
    std::vector<client::Asked> pending;
    for (; sent < requests.size() && pending.size() < max_in_flight; ++sent)
      pending.push_back(session.ask(requests[sent], [&, index = sent](wire::Answer&& response) {
        responses[index] = std::move(response);
        ++received;
      }));
    bool has_expired = false;
    const posix::Timer timeout = session.loop().after(seconds(30), [&] { has_expired = true; });
    if (Status ran = session.run_until([&] { return has_expired || received == sent; }); !ran.ok())
      return ran.error();
    if (received < sent)
      return Error{Code::io, "the cluster did not respond within 30 seconds. See 'gpl doctor'"};
  }
  return responses;
}

}  // namespace gpl::slurm_commands
