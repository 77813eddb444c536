#include "gpl/probe/glob.h"

#include <cstddef>

namespace gpl::probe {

bool matches(std::string_view glob, std::string_view name) {
  constexpr std::size_t none = std::string_view::npos;
  std::size_t g = 0;
  std::size_t n = 0;
  std::size_t star = none;  // the last '*' passed,
  std::size_t resume = 0;   // and the name's character after what it stands for so far
  while (n < name.size()) {
    if (g < glob.size() && glob[g] == '*') {
      star = g++;
      resume = n;
    } else if (g < glob.size() && (glob[g] == '?' || glob[g] == name[n])) {
      ++g;
      ++n;
    } else if (star != none) {
      // Only the last star need take one more: what earlier ones took was enough to get here.
      g = star + 1;
      n = ++resume;
    } else {
      return false;
    }
  }
  return glob.find_first_not_of('*', g) == none;
}

}  // namespace gpl::probe
