#include <sys/wait.h>
#include <unistd.h>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/slurm/runtime/batch_script.h"
#include "slurm/runtime/batch_context.h"
#include "slurm/runtime/batch_signals.h"
#include "slurm/runtime/exec_command.h"
#include "slurm/runtime/job_variables.h"

namespace gpl::slurm {

Result<int> be_task_helper(const std::vector<std::string>& arguments) {
  const Error misuse{Code::invalid, "this program is internal to srun"};
  if (arguments.size() < 2) return misuse;
  posix::Command command = posix::command_here({arguments.begin() + 1, arguments.end()});
  if (arguments[0] == "exec") {
    export_process_variables(command, "SLURM_STEP_GPUS");
    return W_EXITCODE(exec_command(command), 0);
  }
  const int number = posix::to_local_signal(number_in<std::uint8_t>(arguments[1]).value_or(0));
  if (arguments[0] == "signal") {
    signal_remote_tasks(command, number);
    return 0;
  }
  if (arguments[0] != "forward" || arguments.size() != 3) return misuse;
  const Result<posix::Fd> fifo = open_signal_fifo(command);
  if (!fifo.ok()) return fifo.error();
  const SignalRequest request{
      static_cast<std::uint8_t>(number),
      static_cast<SignalTarget>(number_in<std::uint8_t>(arguments[2]).value_or(0)), true};
  if (::write(fifo.value().get(), &request, sizeof request) < 0)
    return posix::io_error("cannot forward a signal");
  return 0;
}

}  // namespace gpl::slurm
