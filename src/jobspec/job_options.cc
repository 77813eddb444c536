// The options of gpl run, submit, serve, call and map.
#include "jobspec/job_options.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "gpl/cli/session.h"
#include "gpl/client/project_layout.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "jobspec/option_values.h"

namespace gpl::jobspec {
namespace {

using cli::Kind;
using Type = JobOption::Type;
using Text = const std::string&;

constexpr int in_run = JobOption::in_run;
constexpr int in_submit = JobOption::in_submit;
constexpr int in_serve = JobOption::in_serve;
constexpr int in_call = JobOption::in_call;
constexpr int in_map = JobOption::in_map;
constexpr int in_dev = JobOption::in_dev;
constexpr int in_rerun = JobOption::in_rerun;
constexpr int in_file = JobOption::in_file;
constexpr int in_functions = in_call | in_map;
constexpr int all_commands = in_run | in_submit | in_serve | in_dev | in_functions;
constexpr int everywhere = all_commands | in_file;
constexpr int except_submit = everywhere & ~in_submit;  ///< the option needs an attached client
constexpr int except_serve = everywhere & ~in_serve;    ///< a service has its own declaration
constexpr int for_queue = JobOption::for_queue;

template <class Value, class Target>
Status assign(const Value& value, Target& target) {
  target = value;
  return success();
}

template <class Value, class Target>
Status store(const Result<Value>& value, Target&& target) {
  return value.ok() ? assign(value.value(), target) : value.error();
}

template <class Value>
Status append(const Result<Value>& value, std::vector<Value>& target) {
  return value.ok() ? assign(value.value(), target.emplace_back()) : value.error();
}

StopOptions& stop_options(JobRequest& request) {
  Boxed<StopOptions>& stop = *request.job.spec.stop;
  return stop ? *stop : stop.emplace();
}

// These headings include a line of explanation for --help.
constexpr const char* arrays_group =
    "Arrays:\n"
    "  A task is one run of the command. Other commands accept JOB.N for task N.";
constexpr const char* files_group =
    "Files:\n"
    "  gpl uploads (stages) this directory, minus .gitignore and .gplignore matches.";

constexpr JobOption rerun_flag(std::string_view name, std::string_view help,
                               std::string_view brief = {}) {
  return {{name, Kind::flag, "", "Rerun:", help, 0, brief}, Type::flag, in_rerun};
}

constexpr JobOption declared_options[] = {
    rerun_flag("failed", "rerun only the jobs and array tasks that failed",
               "rerun only what failed"),
    rerun_flag("missing",
               "rerun only the jobs and array tasks whose output files are lost, deleted or "
               "damaged. With --failed, rerun both kinds"),
    rerun_flag(
        "resume",
        "continue from the job's --checkpoint, or from the newest one of the jobs that it reran",
        "continue from the job's --checkpoint"),
    {{"generation", Kind::value, "WHICH", "Rerun:",
      "with --resume: 'previous' takes the checkpoint before the latest one, and 'unsaved' adds "
      "the newer files that the job's machine still has"},
     Type::text,
     in_rerun},
    rerun_flag("append",
               "add the arguments after -- to the job's command, instead of replacing it"),
    rerun_flag("as-it-was", "use the original files and Python environment",
               "use the original files and environment"),
    rerun_flag("everyone", cli::everyone_row.help),
    rerun_flag("json", "print the new job numbers as JSON"),
    rerun_flag("quiet", "print only the new job numbers and errors"),
    {{"name", Kind::value, "NAME", "Session:",
      "name the session, whose ssh host is NAME.gpl (default: dev, or dev-JOB with --from)", 0,
      "name the session (default: dev)"},
     Type::text,
     in_dev},
    {{"sync", Kind::flag, "", "Session:",
      "keep running, and copy local edits into the session. A file that was edited in the session "
      "is never overwritten",
      0, "copy local edits into the session, until Ctrl-C"},
     Type::flag,
     in_dev},
    {{"from", Kind::value, "JOB[.N]", "Session:",
      "start with the code, data, environment and checkpoint of this job. For an array, the "
      "default is its first failed task",
      0, "open a job's code, environment and checkpoint"},
     Type::text,
     in_dev},
    {{"edit-ssh-config", Kind::flag, "",
      "Session:", "add the Include line for sessions to ~/.ssh/config without asking"},
     Type::flag,
     in_dev},
    {{"json", Kind::flag, "", "Session:",
      "print the job number, the ssh host, its configuration file and the session's directory as "
      "JSON"},
     Type::flag,
     in_dev},
    {{"name", Kind::value, "NAME",
      "Service:", "name the service (required). If a service has this name already, it is updated",
      0, "name the service (required)"},
     Type::text,
     in_serve | in_file},
    {{"replicas", Kind::value, "N",
      "Service:", "run N copies of the server (default: 1). Resource options apply to each", 0,
      "run N copies of the server"},
     Type::integer,
     in_serve | in_file},
    {{"ready", Kind::value, "/PATH", "Service:",
      "consider a replica ready when an HTTP GET of /PATH returns 200 to 399 (default: when it "
      "accepts a TCP connection)",
      0, "HTTP path that shows that a replica is ready"},
     Type::text,
     in_serve | in_file},
    {{"start-timeout", Kind::value, "DUR",
      "Service:", "restart a replica that is not ready within DUR (default: 20m)"},
     Type::duration,
     in_serve | in_file},
    {{"port", Kind::value, "N", "Service:",
      "the fixed port of a server that cannot use {port} or $PORT. Each machine then runs at most "
      "one replica"},
     Type::integer,
     in_serve | in_file},
    {{"min-ready", Kind::value, "DUR", "Service:",
      "roll an update back if a new replica ends before it has been ready for DUR (default: 5s)"},
     Type::duration,
     in_serve | in_file},
    {{"update-timeout", Kind::value, "DUR", "Service:",
      "roll an update back if it is not complete after DUR, for example for lack of a GPU"},
     Type::duration,
     in_serve | in_file},
    {{"idle", Kind::value, "DUR", "Service:",
      "free the service's resources after DUR without a connection. The next connection waits "
      "while it starts again"},
     Type::duration,
     in_serve | in_file},
    {{"time-limit", Kind::value, "DUR",
      "Service:", "end the service once a replica has run for DUR (default: no limit)"},
     Type::duration,
     in_serve | in_file},
    {{"on-loss", Kind::value, "POLICY", "Service:",
      "what to do if a replica's machine becomes unreachable, as in 'gpl run' (default: replace "
      "the replica after 20s, if another machine has room)"},
     Type::loss_policy,
     in_serve | in_file | for_queue},
    {{"gpus", Kind::value, "N", "Resources:",
      "reserve N whole GPUs of one kind (default: 0, or 1 if another GPU option is given)", 0,
      "reserve N whole GPUs"},
     Type::integer,
     everywhere},
    {{"gpu", Kind::value, "KIND", "Resources:",
      "GPU type (for a count, use --gpus): cuda (NVIDIA), rocm (AMD), mps (Apple), xpu (Intel) or "
      "any (default)"},
     Type::text,
     everywhere},
    {{"gpu-memory", Kind::value, "SIZE", "Resources:", "minimum memory of each GPU, such as 16G", 0,
      "minimum memory of each GPU, such as 16G"},
     Type::size,
     everywhere},
    {{"gpu-share", Kind::flag, "", "Resources:",
      "reserve only --gpu-memory, and share the GPU with other --gpu-share jobs. Nothing prevents "
      "a job from using more"},
     Type::flag,
     everywhere},
    {{"gpu-model", Kind::value, "GLOB",
      "Resources:", "require a matching GPU name, such as '*A100*'"},
     Type::text,
     everywhere},
    {{"compute-capability", Kind::value, "V",
      "Resources:", "minimum NVIDIA compute capability, such as 8.0"},
     Type::version,
     everywhere},
    {{"no-build-check", Kind::flag, "", "Resources:",
      "allow GPUs whose driver or architecture the job's framework build does not support"},
     Type::flag,
     everywhere},
    {{"cpus", Kind::value, "N", "Resources:",
      "reserve N CPUs and set OMP_NUM_THREADS (default: 1 in a cluster, no reservation in a local "
      "run)",
      0, "reserve N CPUs (default: 1)"},
     Type::integer,
     everywhere},
    {{"memory", Kind::value, "SIZE", "Resources:",
      "reserve main memory, such as 8G (default: none). A job that uses more gets a warning, or is "
      "killed if its worker enforces limits",
      0, "reserve main memory, such as 8G"},
     Type::size,
     everywhere},
    {{"framework", Kind::list, "SPEC", "Resources:",
      "require an installed Python framework, such as 'torch>=2.1' (repeatable). The SPEC "
      "torch.cuda requires a CUDA build of torch and an NVIDIA GPU"},
     Type::text,
     everywhere},
    {{"integration", Kind::list, "NAME", "Resources:",
      "like --framework, but require a build for the --gpu type and set the variables that it "
      "needs. NAME is pytorch (the torch package), jax, cupy, tensorflow, mlx or onnxruntime"},
     Type::text,
     everywhere},
    {{"environment", Kind::value, "NAME", "Resources:",
      "Python or conda environment: a local directory, a name from 'gpl devices' on the worker, "
      "uv.lock or "
      "pixi.lock to build it there, or 'none'. "
      "The default is your active virtualenv or conda environment, which is uploaded if the "
      "machine lacks it"},
     Type::text,
     everywhere},
    {{"image", Kind::value, "IMAGE", "Resources:",
      "run in a container, with apptainer, singularity, podman or Docker. IMAGE is a name such as "
      "ubuntu:24.04, or a .sif file, which is uploaded once"},
     Type::path,
     everywhere,
     nullptr,
     {JobTrait::image}},
    {{"platform", Kind::value, "OS/ARCH", "Resources:",
      "require an operating system (linux, macos), an architecture or both, such as linux/aarch64. "
      "The default is that of the uploaded program; 'any' turns this off"},
     Type::text,
     everywhere},
    {{"on", Kind::value, "PEER", "Resources:", "run on the machine that 'gpl peers' lists as PEER",
      0, "run on this machine"},
     Type::text,
     everywhere},
    {{"exclude", Kind::list, "PEER",
      "Resources:", "do not run on this machine (repeatable, or a comma-separated list)"},
     Type::text,
     everywhere},
    {{"label", Kind::list, "K=V",
      "Resources:", "require a machine that has this label in its gpl.toml (repeatable)"},
     Type::text,
     everywhere},
    {{"name", Kind::value, "NAME", "Job:",
      "name the job. Commands, --after and --data accept the name as JOB", 0, "name the job"},
     Type::text,
     in_run | in_submit | in_functions | in_file,
     [](Text text, JobRequest& to) { return assign(text, to.job.spec.name); }},
    {{"env", Kind::list, "K[=V]", "Job:",
      "set environment variable K to V. Without =V, copy its current value (repeatable). The job "
      "inherits your variables, but in a cluster not credentials or those that describe this "
      "machine",
      0, "set an environment variable"},
     Type::variables,
     everywhere},
    {{"env-file", Kind::list, "FILE", "Job:",
      "set the variables in FILE, which has one K=V per line, as in a .env file (repeatable). "
      "--env overrides them"},
     Type::path,
     everywhere},
    {{"secret", Kind::list, "K", "Job:",
      "copy variable K to the job as a secret. The value is never listed, and is deleted when the "
      "job ends (repeatable)"},
     Type::text,
     everywhere,
     [](Text text, JobRequest& to) { return append(parse_secret(text), to.job.spec.secrets); }},
    {{"stdin", Kind::flag, "",
      "Job:", "forward any standard input, even a terminal, and read ahead (-i)", 'i'},
     Type::flag,
     except_submit,
     [](Text, JobRequest& to) { return assign(true, to.job.spec.pass_stdin); },
     {JobTrait::input}},
    {{"tty", Kind::flag, "", "Job:", "allocate a terminal (-t), as for bash, python or vim", 't'},
     Type::flag,
     except_submit,
     nullptr,
     {JobTrait::tty}},
    {{"time-limit", Kind::value, "DUR", "Job:",
      "terminate the job after it has run for DUR. Sends SIGTERM, then SIGKILL after --grace "
      "(default: no limit)",
      0, "terminate the job after DUR, such as 2h"},
     Type::duration,
     except_serve,
     [](Text text, JobRequest& to) { return store(parse_duration(text), to.job.spec.time_limit); }},
    {{"gpu-idle-limit", Kind::value, "DUR", "Job:",
      "warn and then stop the job if its GPUs have been idle for this long and another job waits "
      "for them (exit code 124)"},
     Type::duration,
     everywhere,
     [](Text text, JobRequest& to) {
       const Status parsed = store(parse_duration(text), *to.job.gpu_idle_limit);
       return parsed.ok() ? validate_gpu_idle_limit(**to.job.gpu_idle_limit) : parsed;
     },
     {JobTrait::gpu_idle_limit}},
    {{"stall-limit", Kind::value, "DUR", "Job:",
      "terminate an attempt in which no node has printed or written a file for DUR (exit code "
      "124), so that --retries restarts it. Logs the Python stacks first, if py-spy is installed"},
     Type::duration,
     except_serve,
     [](Text text, JobRequest& to) {
       return store(parse_duration(text), *stop_options(to).stall_limit);
     }},
    {{"grace", Kind::value, "DUR", "Job:",
      "time between SIGTERM and SIGKILL when the job is stopped or cancelled, at most 1h (default: "
      "30s, and up to 5m while the job writes to its checkpoint)"},
     Type::duration,
     everywhere,
     [](Text text, JobRequest& to) { return store(parse_duration(text), stop_options(to).grace); }},
    {{"signal", Kind::value, "SIG@DUR", "Job:",
      "send the signal SIG this long before that SIGTERM, as in USR1@2m, so that the job can save "
      "its state (default DUR: 60s)"},
     Type::text,
     everywhere,
     [](Text text, JobRequest& to) {
       return store(parse_warning_signal(text),
                    std::tie(stop_options(to).signal, stop_options(to).lead));
     }},
    {{"retries", Kind::value, "N", "Job:",
      "restart a failed job up to N times (default: 0). Reaching the time limit counts as a "
      "failure. For a lost machine, see --on-loss"},
     Type::integer,
     everywhere | for_queue,
     [](Text text, JobRequest& to) { return store(parse_retries(text), to.job.retries); },
     {JobTrait::retries}},
    {{"retry-on", Kind::value, "CODES", "Job:",
      "with --retries: retry only after these comma-separated exit codes, such as 1,2,75 (default: "
      "any failure)"},
     Type::exit_codes,
     everywhere,
     [](Text text, JobRequest& to) { return store(parse_codes(text), to.job.retry_on); },
     {JobTrait::retries}},
    {{"on-loss", Kind::value, "POLICY", "Job:",
      "what to do if the job's machine becomes unreachable. POLICY is 'wait' (until it returns; "
      "default), 'restart' (like 'wait', but run the job again once it is known to be dead, as "
      "after a reboot), 'retry' (on another machine after 3 minutes) or 'fail'"},
     Type::loss_policy,
     except_serve | for_queue,
     [](Text text, JobRequest& to) { return store(parse_on_loss(text), to.job.on_loss); },
     {JobTrait::on_loss}},
    {{"priority", Kind::value, "N", "Job:", "queue priority; higher starts first (default: 0)"},
     Type::integer,
     everywhere | for_queue,
     [](Text text, JobRequest& to) { return store(parse_priority(text), to.job.priority); }},
    {{"notify", Kind::value, "COMMAND", "Job:",
      "run this shell command on a worker when the job ends, with the job's JSON on standard "
      "input. An empty COMMAND turns off 'notify' of gpl.toml"},
     Type::text,
     everywhere | for_queue,
     [](Text text, JobRequest& to) { return assign(text, to.job.notify); }},
    {{"preemptible", Kind::flag, "", "Job:",
      "run on idle capacity, even beyond your quota. The job is stopped and queued again when a "
      "regular job needs the room; use --checkpoint to keep its progress"},
     Type::flag,
     everywhere | for_queue,
     [](Text, JobRequest& to) { return assign(true, to.job.preemptible); },
     {JobTrait::preemptible}},
    {{"assign-ahead", Kind::flag, "", "Job:",
      "let a short job wait on a worker behind similar ones, which is faster for thousands of "
      "them. "
      "If that worker fails, --on-loss applies as if the job had started"},
     Type::flag,
     everywhere | for_queue,
     [](Text, JobRequest& to) { return assign(true, to.job.assigns_ahead); },
     {JobTrait::assign_ahead}},
    {{"after", Kind::list, "JOB[:COND]", "Job:",
      "start only after JOB (a number, a name or 'last') has ended. COND is 'ok' (exit code 0, "
      "default), 'fail', 'any', 'start' (JOB has started) or 'each' (task N of this array starts "
      "once task N of JOB has "
      "succeeded). Repeatable"},
     Type::text,
     everywhere | for_queue,
     [](Text text, JobRequest& to) {
       return append(parse_after(text, to.after_names), to.job.after);
     }},
    {{"allow-pending", Kind::flag, "", "Job:",
      "queue the job even if no current machine could ever run it. A job always waits for busy "
      "machines"},
     Type::flag,
     everywhere | for_queue,
     [](Text, JobRequest& to) { return assign(true, to.job.allow_pending); }},
    {{"forward", Kind::value, "[ADDR:]PORT", "Job:",
      "forward this local port to the job while it runs. The job must listen on the port that it "
      "gets in {port}, $PORT and $GPL_PORT"},
     Type::integer_or_text,
     except_submit,
     nullptr,
     {JobTrait::forward}},
    {{"service", Kind::list, "NAME", "Job:",
      "start once this service is ready, and get a local HOST:PORT for it in a variable: "
      "$GPL_SERVICE_LLM for the name llm (repeatable)"},
     Type::text,
     everywhere | for_queue},
    {{"array", Kind::value, "RANGE", arrays_group,
      "run one task per number, given in $GPL_TASK_ID. RANGE is like 0-999, 1,5,9 or 0-99:10 (step "
      "10). Append %64 to run at most 64 tasks at a time"},
     Type::range,
     everywhere | for_queue,
     nullptr,
     {JobTrait::array}},
    {{"each-line", Kind::value, "FILE", arrays_group,
      "run one task per line of FILE (- for standard input). The line is passed as the last "
      "argument and in $GPL_TASK_LINE. Blank lines are skipped"},
     Type::path,
     everywhere | for_queue,
     nullptr,
     {JobTrait::each_line, JobTrait::array}},
    {{"each-file", Kind::value, "PATTERN", arrays_group,
      "run one task per path that matches this glob, and send each task only its own. {}, {name}, "
      "{stem} and {dir} are replaced in the command and in --out"},
     Type::path,
     everywhere | for_queue,
     nullptr,
     {JobTrait::each_line, JobTrait::array}},
    {{"chunk", Kind::value, "N", arrays_group,
      "with --array, give each task N of the numbers, from {first} to {last}"},
     Type::integer,
     everywhere | for_queue,
     nullptr,
     {JobTrait::each_line, JobTrait::array}},
    {{"skip-existing", Kind::flag, "", arrays_group,
      "skip the tasks whose --out files are already here"},
     Type::flag,
     everywhere | for_queue,
     nullptr,
     {JobTrait::each_line, JobTrait::array}},
    {{"grid", Kind::list, "NAME=A,B", arrays_group,
      "run one task per value, which replaces {NAME} in the command. Repeat it for all "
      "combinations. 1:10 and 0:1:0.25 are ranges. Each task's output files get their own "
      "directory",
      0, "run one task per value, in place of {NAME}"},
     Type::text,
     everywhere | for_queue,
     nullptr,
     {JobTrait::grid, JobTrait::array}},
    {{"grid-file", Kind::value, "FILE", arrays_group,
      "like --grid, with one task per row of a CSV or JSON Lines file (- for standard input)"},
     Type::path,
     everywhere | for_queue,
     nullptr,
     {JobTrait::grid, JobTrait::array}},
    {{"max-failures", Kind::value, "N", arrays_group,
      "cancel the remaining tasks once N have failed (default: no limit)"},
     Type::integer,
     everywhere | for_queue,
     [](Text text, JobRequest& to) { return store(parse_max_failures(text), to.job.max_failures); },
     {JobTrait::max_failures}},
    {{"output-dir", Kind::value, "DIR", arrays_group,
      "save the stdout and stderr of task N as DIR/N.out"},
     Type::path,
     except_submit | for_queue,
     nullptr,
     {JobTrait::array}},
    {{"nodes", Kind::value, "N[-M]", "Multi-node jobs:",
      "run on N machines (nodes) at once. N-M waits for N and uses up to M if they are free. "
      "Resource options apply to each machine"},
     Type::integer_or_text,
     everywhere | for_queue,
     nullptr,
     {JobTrait::nodes}},
    {{"ranks-per-node", Kind::value, "N", "Multi-node jobs:",
      "processes (ranks) per machine. The default is 1, or one per GPU with a launcher. Without "
      "GPUs, mpirun starts one per --cpus"},
     Type::integer,
     everywhere,
     nullptr,
     {JobTrait::nodes}},
    {{"launcher", Kind::value, "NAME", "Multi-node jobs:",
      "the launcher that COMMAND uses (default: detected). NAME is torchrun, accelerate, "
      "deepspeed, mpirun, a .toml file that defines one, or 'plain' to run COMMAND itself on every "
      "node"},
     Type::path,
     everywhere,
     nullptr,
     {JobTrait::nodes}},
    {{"start-timeout", Kind::value, "DUR", "Multi-node jobs:",
      "fail if the assigned machines are not all ready within DUR (default: 5m)"},
     Type::duration,
     except_serve,
     nullptr,
     {JobTrait::nodes}},
    {{"out", Kind::list, "PATTERN", files_group,
      "download only the changes that match this glob (repeatable), or none with ''. The default "
      "is every change, but nothing for a grid or a function. A path without wildcards must exist "
      "when the job has succeeded",
      0, "download only the matching output files"},
     Type::text,
     in_run | in_functions | in_file,
     [](Text text, JobRequest& to) {
       std::vector<std::string>& outputs = to.job.spec.outputs;
       if (!text.empty()) return append<std::string>(client::job_path_of(text), outputs);
       to.job.spec.downloads_changes = false;
       *to.job.spec.required_outputs = {};
       return assign(std::vector<std::string>(), outputs);
     }},
    {{"out", Kind::list, "PATTERN", files_group,
      "the files that 'gpl attach' downloads, as a glob (repeatable). They get their second copy "
      "first. 'gpl get' can download any output file",
      0, "name the output files that matter"},
     Type::text,
     in_submit | in_serve | in_dev | in_file},
    {{"stage", Kind::list, "PATH", files_group,
      "like --data, for a PATH in the project or above this directory (repeatable)"},
     Type::path,
     everywhere,
     [](Text text, JobRequest& to) { return append<std::string>(text, to.job.spec.stage); }},
    {{"data", Kind::list, "PATH[=NAME]", files_group,
      "send any local file or directory to the job, even one that git ignores (repeatable). A path "
      "in the project appears at its own relative path, and any other under its base name, or as "
      "NAME. JOB[.N]:PATH is that file or whole directory as another job left it, at its own "
      "relative path. It implies --after JOB. JOB+:PATH is another spelling",
      0, "copy a file or directory into the job's directory"},
     Type::path,
     everywhere,
     [](Text text, JobRequest& to) { return append(client::parse_data(text), to.data); }},
    {{"worker-data", Kind::list, "PATH[=NAME]", files_group,
      "run on a machine that already has the absolute PATH, which is not uploaded (repeatable). "
      "NAME becomes a symbolic link to it in the job's directory"},
     Type::text,
     everywhere,
     [](Text text, JobRequest& to) {
       Boxed<std::vector<WorkerData>>& data = *to.job.spec.worker_data;
       return append<WorkerData>(parse_worker_data(text), data ? *data : data.emplace());
     }},
    {{"needs", Kind::list, "PROGRAM", files_group,
      "run on a machine that has PROGRAM, which the job's script calls (repeatable)"},
     Type::text,
     everywhere,
     [](Text text, JobRequest& to) {
       return append<std::string>(std::string(text), *to.job.spec.needs);
     }},
    {{"checkpoint", Kind::value, "DIR", files_group,
      "back up the job's directory DIR to a second machine, and restore it when the job is "
      "retried or restarted. With . or a glob, back up the matching files that the job has "
      "changed",
      0, "back up DIR, and restore it when the job resumes"},
     Type::text,
     everywhere | for_queue,
     [](Text text, JobRequest& to) {
       const std::string path = plain_path(client::job_path_of(text));
       CheckpointWish& wish = to.job.checkpoint.emplace();
       wish.is_pattern = path == "." || path.find_first_of("*?") != path.npos;
       return assign(split_level(path).rest.empty() ? text : path, wish.folder);
     },
     {JobTrait::checkpoint}},
    {{"checkpoint-every", Kind::value, "DUR", files_group,
      "interval between checkpoint backups (default: 5m)"},
     Type::duration,
     everywhere,
     [](Text text, JobRequest& to) {
       return store(parse_duration(text), to.job.checkpoint->every);
     },
     {JobTrait::checkpoint}},
    {{"resume-args", Kind::value, "ARGS", files_group,
      "append these arguments to the command whenever a checkpoint is restored, as in "
      "--resume-args '--resume latest'"},
     Type::text,
     everywhere & ~in_functions & ~in_dev,
     [](Text text, JobRequest& to) {
       return store(parse_shell_words(text), *to.job.checkpoint->resume_arguments);
     },
     {JobTrait::checkpoint}},
    {{"same-path", Kind::flag, "", files_group,
      "mount the job's copy at the project's path even on a machine that has the project itself"},
     Type::flag,
     everywhere},
    {{"no-same-path", Kind::flag, "", files_group,
      "give the job no user namespace. It then runs at another path than the project's"},
     Type::flag,
     everywhere},
    {{"no-project-files", Kind::flag, "", files_group,
      "from a subdirectory, do not upload the project's other files"},
     Type::flag,
     everywhere,
     [](Text, JobRequest& to) { return assign(true, *to.job.spec.omits_project_files); }},
    {{"no-git", Kind::flag, "", files_group,
      "omit the minimal .git directory that lets the job run git status, describe and rev-parse"},
     Type::flag,
     everywhere},
    {{"no-stage", Kind::flag, "", files_group,
      "run in the current directory instead of a copy. The same path must exist on the job's "
      "machine"},
     Type::flag,
     everywhere,
     [](Text, JobRequest& to) {
       *to.job.spec.layout = {};
       return assign(StagingMode::none, to.job.spec.staging);
     }},
    {{"local", Kind::flag, "", "General:", cli::local_row.help},
     Type::flag,
     in_run | in_submit | in_functions | in_rerun},
    {{"peers", Kind::value, "HOST[:PORT],...", "General:", cli::peers_row.help},
     Type::text,
     all_commands | in_rerun},
    {{"no-default", Kind::list, "KEY", "General:",
      "ignore this key of the project's .gpl.toml or [tool.gpl], or 'all' of them (repeatable)"},
     Type::text,
     all_commands},
    {{"trust-project", Kind::flag, "", "General:",
      "allow the project's current defaults and files to choose peers, copy your variables and "
      "upload from outside the project. COMMAND is optional"},
     Type::flag,
     in_run},
    {{"follow-links", Kind::flag, "", "General:", cli::follow_links_row.help}, Type::flag, in_run},
    {{"explain", Kind::flag, "", "General:", "show which machines could run the job, and exit"},
     Type::flag,
     in_run},
    {{"dry-run", Kind::flag, "",
      "General:", "show which files would be uploaded and where options come from, and exit"},
     Type::flag,
     in_run | in_submit | in_dev | in_functions},
    {{"json", Kind::flag, "", "General:",
      "print a JSON report to stdout when the job ends. The job's own stdout is redirected to "
      "stderr"},
     Type::flag,
     in_run},
    {{"json", Kind::flag, "", "General:", "print the job number as {\"schema\": 1, \"job\": 12}"},
     Type::flag,
     in_submit | in_serve},
    {{"quiet", Kind::flag, "", "General:", "suppress gpl's own messages, except errors"},
     Type::flag,
     all_commands},
    {{"result", Kind::value, "FILE", "General:",
      "write the result to FILE instead of printing it. The suffix .npy, .json or .pkl selects the "
      "format. With any other suffix, bytes are written raw and other values are pickled",
      0, "write the result to FILE"},
     Type::text,
     in_call},
    {{"unordered", Kind::flag, "", "General:",
      "print results as they complete, omitting failed calls", 0, "print results as they complete"},
     Type::flag,
     in_map},
    {{"strict", Kind::flag, "", "General:", "no effect: broken JSON is always refused"},
     Type::flag,
     in_map},
    {{"everyone", Kind::flag, "", "General:",
      "update the service even if it is another user's. That user can read the new files and "
      "secrets"},
     Type::flag,
     in_serve},
    {{"detach", Kind::flag, "",
      "General:", "print the job number and return, without waiting for a replica"},
     Type::flag,
     in_serve},
};

template <int scope>
constexpr auto rows_in = [] {
  constexpr auto has_scope = [](const JobOption& option) {
    return (option.scope & scope) != 0 || (scope == in_rerun && option.describes_job());
  };
  std::array<cli::OptionRow,
             static_cast<std::size_t>(std::ranges::count_if(declared_options, has_scope))>
      rows{};
  std::size_t count = 0;
  for (const JobOption& option : declared_options) {
    if (!has_scope(option)) continue;
    const std::string_view instead = option_alternative(JobOption::kind_for(scope), option.traits);
    rows[count++] =
        instead.empty() ? option.row : cli::OptionRow{option.row.name, Kind::unavailable, "", "",
                                                      instead,         option.row.letter};
  }
  return rows;
}();

}  // namespace

constinit const std::span<const JobOption> job_options = declared_options;
constinit const std::span<const cli::OptionRow> run_options = rows_in<in_run>;
constinit const std::span<const cli::OptionRow> submit_options = rows_in<in_submit>;
constinit const std::span<const cli::OptionRow> serve_options = rows_in<in_serve>;
constinit const std::span<const cli::OptionRow> dev_options = rows_in<in_dev>;
constinit const std::span<const cli::OptionRow> rerun_options = rows_in<in_rerun>;
constinit const std::span<const cli::OptionRow> call_options = rows_in<in_call>;
constinit const std::span<const cli::OptionRow> map_options = rows_in<in_map>;

}  // namespace gpl::jobspec
