// The options of gpl run, submit, serve, call and map.
#include <algorithm>
#include <array>
#include <iterator>

#include "gpl/cli/session.h"
#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {
namespace {

// These headings include a line of explanation for --help.
constexpr const char* arrays_group =
    "Arrays:\n"
    "  A task is one run of the command. Other commands accept JOB.N for task N.";
constexpr const char* files_group =
    "Files:\n"
    "  gpl uploads (stages) this directory, minus .gitignore and .gplignore matches.";

constexpr cli::OptionRow run_options_rows[] = {
    {"name", cli::Kind::value, "NAME",
     "Job:", "name the job. Commands accept the name as JOB, but --after and --data do not"},
    {"env", cli::Kind::list, "K[=V]", "Job:",
     "set environment variable K to V. Without =V, copy its current value (repeatable). The job "
     "does not inherit your environment variables"},
    {"env-file", cli::Kind::list, "FILE", "Job:",
     "set the variables in FILE, which has one K=V per line, as in a .env file (repeatable). --env "
     "overrides them"},
    {"secret", cli::Kind::list, "K", "Job:",
     "copy variable K to the job as a secret. The value is never listed, and is deleted when the "
     "job ends (repeatable)"},
    {"stdin", cli::Kind::flag, "",
     "Job:", "forward standard input to the job (-i). By default its input is empty", 'i'},
    {"tty", cli::Kind::flag, "", "Job:", "allocate a terminal (-t), as for bash, python or vim",
     't'},
    {"time-limit", cli::Kind::value, "DUR", "Job:",
     "terminate the job after it has run for DUR. Sends SIGTERM, then SIGKILL after --grace "
     "(default: "
     "no limit)"},
    {"grace", cli::Kind::value, "DUR", "Job:",
     "time between SIGTERM and SIGKILL when the job reaches its time limit, is preempted or loses "
     "its pool worker (default: 10s, at most 1h)"},
    {"signal", cli::Kind::value, "SIG@DUR", "Job:",
     "send the signal SIG this long before that SIGTERM, as in USR1@2m, so that the job can save "
     "its state (default DUR: 60s)"},
    {"retries", cli::Kind::value, "N", "Job:",
     "restart a failed job up to N times (default: 0). Reaching the time limit counts as a "
     "failure. For a lost machine, see --on-loss"},
    {"retry-on", cli::Kind::value, "CODES", "Job:",
     "with --retries: retry only after these comma-separated exit codes, such as 1,2,75 (default: "
     "any failure)"},
    {"on-loss", cli::Kind::value, "POLICY", "Job:",
     "what to do if the job's machine becomes unreachable. POLICY is 'wait' (until it returns; "
     "default), 'restart' (like 'wait', but run the job again once it is known to be dead, as "
     "after a reboot), 'retry' "
     "(on another machine after 3 minutes) or 'fail'"},
    {"priority", cli::Kind::value, "N", "Job:", "queue priority; higher starts first (default: 0)"},
    {"notify", cli::Kind::value, "COMMAND", "Job:",
     "run this shell command on a worker when the job ends, with the job's JSON on standard input. "
     "An empty COMMAND turns off 'notify' of gpl.toml"},
    {"preemptible", cli::Kind::flag, "", "Job:",
     "run on idle capacity, even beyond your quota. The job is stopped and queued again when a "
     "regular job needs the room; use --checkpoint to keep its progress"},
    {"after", cli::Kind::list, "JOB[:COND]", "Job:",
     "start only after JOB (a number or 'last', not a name) has ended. COND is 'ok' (exit code 0, "
     "default), 'fail', 'any' or 'each' (task N of this array starts once task N of JOB has "
     "succeeded). Repeatable"},
    {"allow-pending", cli::Kind::flag, "", "Job:",
     "queue the job even if no current machine could ever run it. A job always waits for busy "
     "machines"},
    {"forward", cli::Kind::value, "[ADDR:]PORT", "Job:",
     "forward this local port to the job while it runs. The job must listen on the port that it "
     "gets in {port}, $PORT and $GPL_PORT"},
    {"service", cli::Kind::list, "NAME", "Job:",
     "start once this service is ready, and get a local HOST:PORT for it in a variable: "
     "$GPL_SERVICE_LLM for the name llm (repeatable)"},
    {"array", cli::Kind::value, "RANGE", arrays_group,
     "run one task per number, given in $GPL_TASK_ID. RANGE is like 0-999, 1,5,9 or 0-99:10 (step "
     "10). Append %64 to run at most 64 tasks at a time"},
    {"each-line", cli::Kind::value, "FILE", arrays_group,
     "run one task per line of FILE (- for standard input). The line is passed as the last "
     "argument and in $GPL_TASK_LINE. Blank lines are skipped"},
    {"max-failures", cli::Kind::value, "N", arrays_group,
     "cancel the remaining tasks once N have failed (default: no limit)"},
    {"output-dir", cli::Kind::value, "DIR", arrays_group,
     "save the stdout and stderr of task N as DIR/N.out"},
    {"nodes", cli::Kind::value, "N[-M]", "Multi-node jobs:",
     "run on N machines (nodes) at once. N-M waits for N and uses up to M if they are free. "
     "Resource options apply to each machine"},
    {"ranks-per-node", cli::Kind::value, "N", "Multi-node jobs:",
     "processes (ranks) per machine. The default is 1, or one per GPU with a launcher. "
     "Without GPUs, mpirun starts one per --cpus"},
    {"launcher", cli::Kind::value, "NAME", "Multi-node jobs:",
     "the launcher that COMMAND uses (default: detected). NAME is torchrun, accelerate, deepspeed, "
     "mpirun, a .toml file "
     "that defines one, or 'plain' to run COMMAND itself on every node"},
    {"start-timeout", cli::Kind::value, "DUR", "Multi-node jobs:",
     "fail if the assigned machines are not all ready within DUR (default: 5m)"},
    {"out", cli::Kind::list, "PATTERN", files_group,
     "download new and changed files that match this glob when the job ends (repeatable). They "
     "stay stored, with a second copy if the cluster has another machine"},
    {"stage", cli::Kind::list, "PATH", files_group,
     "also upload PATH, an ignored file or directory inside this directory (repeatable)"},
    {"data", cli::Kind::list, "PATH[=NAME]", files_group,
     "copy any local file or directory into the job's directory as NAME (default: its base name; "
     "repeatable). Unlike --stage, PATH can be outside this directory, and 'gpl data' manages its "
     "cached copy. Write JOB:PATH to use an output file or directory of another job. This implies "
     "--after JOB, and the worker fetches the files"},
    {"checkpoint", cli::Kind::value, "DIR", files_group,
     "back up the job's subdirectory DIR to a second machine, and restore it when the job is "
     "retried or restarted"},
    {"checkpoint-every", cli::Kind::value, "DUR", files_group,
     "interval between checkpoint backups (default: 5m)"},
    {"no-git", cli::Kind::flag, "", files_group,
     "omit the minimal .git directory that lets the job run git status, describe and rev-parse"},
    {"no-stage", cli::Kind::flag, "", files_group,
     "run in the current directory instead of a copy. The same path must exist on the job's "
     "machine"},
    {"gpus", cli::Kind::value, "N", "Resources:",
     "reserve N whole GPUs of one kind (default: 0, or 1 if another GPU option is given)"},
    {"gpu", cli::Kind::value, "KIND", "Resources:",
     "GPU type (for a count, use --gpus): cuda (NVIDIA), rocm (AMD), mps (Apple), xpu (Intel) or "
     "any (default)"},
    {"gpu-memory", cli::Kind::value, "SIZE",
     "Resources:", "minimum memory of each GPU, such as 16G"},
    {"gpu-share", cli::Kind::flag, "", "Resources:",
     "reserve only --gpu-memory, and share the GPU with other --gpu-share jobs. Nothing prevents a "
     "job from using more"},
    {"gpu-model", cli::Kind::value, "GLOB",
     "Resources:", "require a matching GPU name, such as '*A100*'"},
    {"compute-capability", cli::Kind::value, "V",
     "Resources:", "minimum NVIDIA compute capability, such as 8.0"},
    {"no-build-check", cli::Kind::flag, "", "Resources:",
     "allow GPUs whose driver or architecture the job's framework build does not support"},
    {"cpus", cli::Kind::value, "N", "Resources:",
     "reserve N CPUs and set OMP_NUM_THREADS (default: 1 in a cluster, no reservation in a local "
     "run)"},
    {"memory", cli::Kind::value, "SIZE", "Resources:",
     "reserve main memory, such as 8G (default: none). Nothing prevents the job from using more"},
    {"framework", cli::Kind::list, "SPEC", "Resources:",
     "require an installed Python framework, such as 'torch>=2.1' (repeatable). The SPEC "
     "torch.cuda requires a CUDA build of torch and an NVIDIA GPU"},
    {"integration", cli::Kind::list, "NAME", "Resources:",
     "like --framework, but require a build for the --gpu type and set the variables that it "
     "needs. NAME is pytorch (the torch package), jax, cupy, tensorflow, mlx or onnxruntime"},
    {"environment", cli::Kind::value, "NAME", "Resources:",
     "Python environment: a local directory, a name from 'gpl devices' on the worker, or 'none'. "
     "The default is your active virtualenv or conda environment, which is uploaded if the machine "
     "lacks it"},
    {"image", cli::Kind::value, "IMAGE", "Resources:",
     "run in a container, with the machine's apptainer or podman. IMAGE is a name such as "
     "ubuntu:24.04, or a .sif file, which is uploaded once"},
    {"platform", cli::Kind::value, "OS/ARCH", "Resources:",
     "require an operating system (linux, macos), an architecture or both, such as linux/aarch64. "
     "The default is "
     "that of the uploaded program; 'any' turns this off"},
    {"on", cli::Kind::value, "PEER",
     "Resources:", "run on the machine that 'gpl peers' lists as PEER"},
    {"exclude", cli::Kind::list, "PEER",
     "Resources:", "do not run on this machine (repeatable, or a comma-separated list)"},
    {"label", cli::Kind::list, "K=V",
     "Resources:", "require a machine that has this label in its gpl.toml (repeatable)"},
    {"local", cli::Kind::flag, "", "General:", "make a local run: run here, bypassing any cluster"},
    {"peers", cli::Kind::value, "HOST[:PORT],...", "General:", cli::peers_row.help},
    {"follow-links", cli::Kind::flag, "", "General:", cli::follow_links_row.help},
    {"explain", cli::Kind::flag, "", "General:", "show which machines could run the job, and exit"},
    {"dry-run", cli::Kind::flag, "", "General:", "show which files would be uploaded, and exit"},
    {"json", cli::Kind::flag, "", "General:",
     "print a JSON report to stdout when the job ends. The job's own stdout is redirected to "
     "stderr"},
    {"quiet", cli::Kind::flag, "", "General:", "suppress gpl's own messages, except errors"},

};

constexpr bool is_only_of_run(const cli::OptionRow& row) {
  return row.name == "stdin" || row.name == "tty" || row.name == "local" || row.name == "explain" ||
         row.name == "dry-run" || row.name == "output-dir" || row.name == "forward" ||
         row.name == "follow-links";
}

constexpr auto submit_options_rows = [] {
  std::array<cli::OptionRow, std::size(run_options_rows) - 8> made{};
  std::size_t count = 0;
  for (const cli::OptionRow& row : run_options_rows) {
    if (is_only_of_run(row)) continue;
    made[count] = row;
    if (row.name == "json")
      made[count].help = "print the job number as {\"schema\": 1, \"job\": 12}";
    if (row.name == "out")
      made[count].help =
          "files that 'gpl attach' downloads, as a glob (repeatable). They get a second copy. 'gpl "
          "get' can download any output file";
    ++count;
  }
  return made;
}();

constexpr bool is_for_functions(const cli::OptionRow& row) {
  return row.group != arrays_group && row.group != "Multi-node jobs:" && row.name != "stdin" &&
         row.name != "tty" && !row.name.starts_with("checkpoint") && row.name != "json" &&
         row.name != "dry-run" && row.name != "explain" && row.name != "forward" &&
         row.name != "image" && row.name != "follow-links";
}

template <std::size_t count>
constexpr auto function_rows_with(const cli::OptionRow (&own)[count]) {
  std::array<cli::OptionRow, count + static_cast<std::size_t>(std::count_if(
                                         std::begin(run_options_rows), std::end(run_options_rows),
                                         is_for_functions))>
      made{};
  std::copy(std::begin(own), std::end(own),
            std::copy_if(std::begin(run_options_rows), std::end(run_options_rows), made.begin(),
                         is_for_functions));
  return made;
}
constexpr auto call_options_rows = function_rows_with(
    {{"result", cli::Kind::value, "FILE", "General:",
      "write the result to FILE instead of printing it. The suffix .npy, .json or .pkl selects the "
      "format. With any other suffix, bytes are written raw and other values are pickled"}});
constexpr auto map_options_rows = function_rows_with(
    {{"unordered", cli::Kind::flag, "",
      "General:", "print results as they complete, omitting failed calls"},
     {"strict", cli::Kind::flag, "",
      "General:", "refuse the input if a line starts like JSON but is not valid JSON"}});

constexpr cli::OptionRow service_rows[] = {
    {"name", cli::Kind::value, "NAME",
     "Service:", "name the service (required). If a service has this name already, it is updated"},
    {"replicas", cli::Kind::value, "N",
     "Service:", "run N copies of the server (default: 1). Resource options apply to each"},
    {"ready", cli::Kind::value, "/PATH", "Service:",
     "consider a replica ready when an HTTP GET of /PATH returns 200 to 399 (default: when it "
     "accepts a TCP connection)"},
    {"start-timeout", cli::Kind::value, "DUR",
     "Service:", "restart a replica that is not ready within DUR (default: 20m)"},
    {"port", cli::Kind::value, "N", "Service:",
     "the fixed port of a server that cannot use {port} or $PORT. Each machine then runs at most "
     "one replica"},
    {"idle", cli::Kind::value, "DUR", "Service:",
     "free the service's resources after DUR without a connection. The next connection waits while "
     "it starts again"},
    {"time-limit", cli::Kind::value, "DUR",
     "Service:", "end the service once a replica has run for DUR (default: no limit)"},
    {"on-loss", cli::Kind::value, "POLICY", "Service:",
     "what to do if a replica's machine becomes unreachable, as in 'gpl run' (default: replace the "
     "replica after 20s, if another machine has room)"},
};

constexpr bool is_for_services(const cli::OptionRow& row) {
  return !is_only_of_run(row) && row.group != arrays_group && row.group != "Multi-node jobs:" &&
         !row.name.starts_with("retr") && row.name != "preemptible" &&
         std::ranges::count(service_rows, row.name, &cli::OptionRow::name) == 0;
}

constexpr auto serve_options_rows = [] {
  constexpr auto shared =
      static_cast<std::size_t>(std::ranges::count_if(submit_options_rows, is_for_services));
  std::array<cli::OptionRow, std::size(service_rows) + shared + 2> made{};
  std::ranges::copy_if(submit_options_rows, std::ranges::copy(service_rows, made.begin()).out,
                       is_for_services);
  made[made.size() - 2] = {"everyone", cli::Kind::flag, "", "General:",
                           "update the service even if it is another user's. That user can read "
                           "the new files and secrets"};
  made.back() = {"detach", cli::Kind::flag, "",
                 "General:", "print the job number and return, without waiting for a replica"};
  return made;
}();

}  // namespace

constinit const std::span<const cli::OptionRow> run_options = run_options_rows;
constinit const std::span<const cli::OptionRow> submit_options = submit_options_rows;
constinit const std::span<const cli::OptionRow> serve_options = serve_options_rows;
constinit const std::span<const cli::OptionRow> call_options = call_options_rows;
constinit const std::span<const cli::OptionRow> map_options = map_options_rows;

}  // namespace gpl::jobspec
