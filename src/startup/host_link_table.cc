#include "startup/host_link_table.h"

#include "gpl/core/text.h"
#include "gpl/peer/identity.h"

namespace gpl::startup {

HostLinks HostLinks::parse(std::string_view text) {
  HostLinks links;
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> words = split(line, ' ');
    if (words.size() == 2 && words[0] == "address") links.public_address = words[1];
    if (words.size() == 3 && words[0] == "key") links.public_key = line.substr(words[0].size() + 1);
    if (words.size() == 3 && words[0] == "route")
      links.routes.push_back({PeerId{peer::number_of_hex(words[1])}, std::string(words[2])});
    if (words.size() == 4 && words[0] == "guest")
      links.guests[PeerId{peer::number_of_hex(words[1])}] =
          std::string(words[2]).append(" ").append(words[3]);
  }
  return links;
}

std::string HostLinks::text() const {
  std::string lines;
  if (!public_address.empty()) lines += "address " + public_address + "\n";
  if (!public_key.empty()) lines += "key " + public_key + "\n";
  for (const Route& route : routes)
    lines += "route " + hex(route.peer.value) + " " + route.address + "\n";
  for (const auto& [peer, key] : guests) lines += "guest " + hex(peer.value) + " " + key + "\n";
  return lines;
}

}  // namespace gpl::startup
