#include "doctor/gpu_check_job.h"

#include <poll.h>
#include <sys/wait.h>

#include <csignal>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/foreground_process.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/machine.h"

namespace gpl::doctor {
namespace {

constexpr const char* check_script_name = "gpl-doctor.sh";
constexpr const char* check_script = R"sh(command -v python3 >/dev/null || echo "@no-python"
echo "@cards $GPL_GPUS"
while read -r step; do
  python3 -E -B "check-$step.py" </dev/null >"$TMPDIR/output" 2>&1
  status=$?
  printf '@begin %s\n' "$step"
  tail -c 16000 "$TMPDIR/output"
  printf '\n@end %s %s\n' "$step" "$status"
done
)sh";

/// The rest of the first complete line that contains `marker`.
std::optional<std::string_view> text_after_marker(std::string_view text, std::string_view marker) {
  const std::size_t at = text.find(marker);
  if (at == std::string_view::npos) return std::nullopt;
  text.remove_prefix(at + marker.size());
  const std::size_t end = text.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  return text.substr(0, end);
}

std::string final_line_of(std::string_view text) {
  return std::string(split(trimmed(text), '\n').back().substr(0, 2000));
}

}  // namespace

Status GpuCheckJob::write_files(const std::string& directory) {
  const Result<posix::Fd> opened = posix::open_folder(directory);
  if (!opened.ok()) return opened.error();
  std::vector<probe::FrameworkProbe> probes = {*probe::runtime_probe(AcceleratorKind::cuda),
                                               *probe::runtime_probe(AcceleratorKind::rocm),
                                               probe::all_reduce_probe()};
  probes.insert(probes.end(), probe::framework_probes().begin(), probe::framework_probes().end());
  for (const probe::FrameworkProbe& probe : probes)
    if (Status written =
            posix::replace_file_at(opened.value().get(), "check-" + std::string(probe.name) + ".py",
                                   probe::framework_probe_program(probe, true));
        !written.ok())
      return written;
  return posix::replace_file_at(opened.value().get(), check_script_name, check_script);
}

Result<std::unique_ptr<GpuCheckJob>> GpuCheckJob::start(const std::string& directory,
                                                        const std::vector<std::string>& options) {
  posix::Command command{
      {"gpl", "run", "--name", "gpl-doctor", "--stdin", "--no-git", "--quiet", "--no-default=all"},
      probe::own_environment(),
      directory};
  command.argv.insert(command.argv.end(), options.begin(), options.end());
  command.argv.insert(command.argv.end(), {"--", "sh", check_script_name});
  std::erase_if(command.environment,
                [](const std::string& entry) { return entry.starts_with("GPL_PEERS="); });
  Result<posix::Pipe> input = posix::make_pipe();
  if (!input.ok()) return input.error();
  std::unique_ptr<GpuCheckJob> job(new GpuCheckJob());
  for (posix::Fd* stream : {&job->output_, &job->errors_}) {
    Result<posix::Fd> file = posix::make_stream_file();
    if (!file.ok()) return file.error();
    *stream = std::move(file).value();
  }
  posix::SpawnFailure failure;
  job->pid_ = posix::spawn(posix::own_program(), command,
                           {input.value().read.get(), job->output_.get(), job->errors_.get()},
                           failure, posix::signals_not_by_default());
  if (job->pid_ < 0) return posix::io_error("cannot start 'gpl run'", failure.errno_value);
  job->input_ = std::move(input.value().write);
  return job;
}

GpuCheckJob::~GpuCheckJob() {
  stop();
  // Two SIGINTs make `gpl run` cancel a job that does not react.
  for (const int number : {SIGINT, SIGINT, SIGKILL, 0}) {
    const Instant deadline = posix::awake_clock() + seconds(5);
    while (!has_ended() && posix::awake_clock() < deadline) ::poll(nullptr, 0, 5);
    if (has_ended()) return;
    ::kill(pid_, number);
  }
}

void GpuCheckJob::stop() {
  if (!input_.valid()) return;
  const bool is_idle = step_.empty() ? !cards().empty() : response().has_value();
  input_ = posix::Fd();
  if (!is_idle && !has_ended()) ::kill(pid_, SIGTERM);
}

std::vector<std::string> GpuCheckJob::cards() const {
  const std::string text = output();
  const std::optional<std::string_view> line = text_after_marker(text, "@cards ");
  if (!line) return {};
  const std::vector<std::string_view> ids = split(*line, ',');
  return {ids.begin(), ids.end()};
}

bool GpuCheckJob::has_python() const { return !output().starts_with("@no-python"); }

void GpuCheckJob::request(const probe::FrameworkProbe& probe) {
  step_ = probe.name;
  // If the job has ended, the caller learns that from has_ended.
  (void)posix::write_all(input_.get(), step_ + "\n");
}

std::optional<probe::FrameworkProbeAnswer> GpuCheckJob::response() const {
  const std::string text = output();
  const std::string first_marker = "@begin " + step_ + "\n";
  const std::string last_marker = "\n@end " + step_ + " ";
  const std::size_t begin = text.find(first_marker);
  if (begin == std::string::npos) return std::nullopt;
  std::string_view printed = std::string_view(text).substr(begin + first_marker.size());
  const std::optional<std::string_view> status = text_after_marker(printed, last_marker);
  if (!status) return std::nullopt;
  printed = printed.substr(0, printed.find(last_marker));
  Result<probe::FrameworkProbeAnswer> answer = probe::parse_framework_probe(printed);
  if (answer.ok()) return std::move(answer).value();
  probe::FrameworkProbeAnswer crash;
  crash.error = "exit " + std::string(*status) + ": " + final_line_of(printed);
  return crash;
}

std::string GpuCheckJob::probe_messages() const {
  constexpr std::size_t max_lines = 3;
  const std::string text = output();
  const std::size_t begin = text.find("@begin " + step_ + "\n");
  if (begin == std::string::npos) return "";
  std::vector<std::string> lines;
  for (const std::string_view line : split(std::string_view(text).substr(begin), '\n')) {
    if (line.starts_with("gpl-framework-probe ")) break;
    if (trimmed(line).empty() || line.starts_with('@')) continue;
    if (lines.size() == max_lines) lines.erase(lines.begin());
    lines.push_back(final_line_of(line));
  }
  return joined(lines, " ");
}

bool GpuCheckJob::has_ended() {
  if (pid_ > 0 && ::waitpid(pid_, nullptr, WNOHANG) != 0) pid_ = -1;
  return pid_ < 0;
}

std::string GpuCheckJob::output() const { return posix::read_stream_file(output_); }

std::string GpuCheckJob::last_message() const {
  return final_line_of(posix::read_stream_file(errors_));
}

}  // namespace gpl::doctor
