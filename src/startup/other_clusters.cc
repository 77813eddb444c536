#include <set>

#include "gpl/attempt/device_ledger.h"
#include "gpl/cli/output.h"
#include "gpl/core/text.h"
#include "gpl/probe/machine.h"
#include "gpl/startup/worker_install.h"

namespace gpl::startup {

int report_other_clusters() {
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (!ledger.ok()) return 0;
  std::set<std::string> users;
  for (const posix::Fd& file : ledger.value().other_lenders(probe::host_name()))
    if (const auto load = attempt::DeviceLedger::read_load(file.get())) users.insert(load->holder);
  users.erase("gpl");  // The system worker is reported separately, and isolates its jobs.
  if (users.empty()) return 0;
  const std::string user = printable(*users.begin());
  return cli::print(
      "a cluster of " + printable(in_words({users.begin(), users.end()})) +
      " already runs here. Yours shares the machine with it, and has a separate queue\n"
      "for one queue, run 'gpl init --remove', and ask " +
      user + " for 'gpl invite'. Your jobs would then run in the account of " + user +
      ", who could read the files that you send\n");
}

}  // namespace gpl::startup
